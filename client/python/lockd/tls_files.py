"""Makes TLS contexts from PEM files, and from earlier contents of those files."""
import contextlib
import os
import ssl
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from .versions import Content

File = str | os.PathLike[str]
_FILE_BYTES_MAX = 1024 * 1024
_SETTINGS = ("check_hostname", "verify_mode", "verify_flags", "options", "minimum_version", "maximum_version",
             "hostname_checks_common_name")
_CAUSES: dict[str | None, str] = {  # by SSLError.reason
    "NO_CERTIFICATE_OR_CRL_FOUND": "the CA file has no certificate in PEM format",
    **dict.fromkeys(("KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"),
                    "the key does not belong to the certificate; the key's certificate must be the first in the file"),
    **dict.fromkeys((None, "PEM_LIB"), "a certificate or the key is missing from its file, damaged, or not in PEM format"),
}


class TlsFiles(NamedTuple):
    """The absolute paths of the files of a context, and what they contained when it was made."""
    authority: Path
    identity: tuple[Path, ...]  # the certificate and the key, or nothing
    authority_content: Content
    identity_content: Content


def tls_context(authority: File, certificate: File | None = None, key: File | None = None) -> ssl.SSLContext:
    """Returns a context for `Client(tls=...)`, from PEM files such as those of `lockd certificates`.

    `authority` has the CA certificates; no other CA is trusted. `certificate` and `key` identify the client (mTLS).
    A client reads the files again to reconnect, unless you load further certificates into the context.
    Raises ValueError if a file cannot be loaded.
    """
    class Context(ssl.SSLContext):  # It is defined here, because gevent and eventlet replace the base class.
        lockd_files: TlsFiles | None = None

        def load_cert_chain(self, *arguments: Any, **keywords: Any) -> None:
            self.lockd_files = None
            super().load_cert_chain(*arguments, **keywords)

        def load_verify_locations(self, *arguments: Any, **keywords: Any) -> None:
            self.lockd_files = None
            super().load_verify_locations(*arguments, **keywords)

        def set_default_verify_paths(self) -> None:
            self.lockd_files = None
            super().set_default_verify_paths()

    names = ", ".join(str(file) for file in (authority, certificate, certificate and key) if file)
    if "-----BEGIN" in names:
        raise ValueError("a CA, certificate or key must be a path, not the content of the file")
    try:
        check_secret_path("key or LOCKD_KEY" if key else "certificate or LOCKD_CERTIFICATE", certificate and (key or certificate))
    except OSError as error:
        raise ValueError(error.strerror) from error
    context = Context(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.hostname_checks_common_name = False
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # An intermediate CA is a valid trust anchor.
    try:
        files = _find_files(authority, (certificate, key or certificate) if certificate else ())
        context.load_verify_locations(authority)
        if certificate:
            context.load_cert_chain(certificate, key)
    except (OSError, ValueError) as error:
        raise ValueError(f"cannot load the TLS files {names}: {_explain(error, key or certificate)}") from error
    context.lockd_files = files
    return context


def check_secret_path(option: str, file: File | None) -> None:
    """Raises OSError if there is no such file. The error omits the value, which may be the secret itself."""
    try:
        if file:
            os.stat(file)
    except OSError as error:
        raise OSError(error.errno, f"cannot load {option}, which must be a path: {error.strerror}") from None


def _explain(error: Exception, key: File | None) -> str:
    cause = _CAUSES.get(getattr(error, "reason", ""), str(error))
    with contextlib.suppress(OSError):  # OpenSSL's error does not show that a passphrase was missing or wrong.
        if key and b"ENCRYPTED" in read_files(Path(os.fsdecode(key)))[0]:
            return f"{cause} (the key needs a passphrase)"
    return cause


def _find_files(authority: File, identity: tuple[File, ...]) -> TlsFiles | None:
    """Returns None if a file cannot be read twice, such as a pipe."""
    # Symbolic links stay unresolved, because Kubernetes renews a file by replacing a link.
    first, *rest = paths = [Path(os.fsdecode(file)).absolute() for file in (authority, *identity)]
    if not all(path.is_file() for path in paths):
        return None
    return TlsFiles(first, tuple(rest), read_files(first), read_files(*rest))


def read_files(*paths: Path) -> Content:
    """Returns the contents of regular files. Anything else raises OSError, because reading it could block."""
    contents = []
    for path in paths:
        if not stat.S_ISREG(path.stat().st_mode):
            raise OSError(f"{path} is not a regular file")
        contents.append(read_file(path))
    return tuple(contents)


def read_file(path: Path) -> bytes:
    """Returns the content of any file, even a pipe. Raises OSError if it is too large for a credential."""
    with path.open("rb") as file:
        content = file.read(_FILE_BYTES_MAX + 1)
    if len(content) > _FILE_BYTES_MAX:
        raise OSError(f"{path} is larger than 1 MiB, so it is no certificate, key or access token; check the path")
    return content


def remake_context(model: ssl.SSLContext, files: TlsFiles, authority: Content, identity: Content) -> ssl.SSLContext:
    """Returns a context with the settings of `model` and these contents. Raises OSError or ValueError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for name in _SETTINGS:
        setattr(context, name, getattr(model, name))
    if _still_has(files.authority, authority[0]):
        context.load_verify_locations(files.authority)
    else:
        context.load_verify_locations(cadata=authority[0].decode("ascii", "ignore"))
    if identity:
        with _as_file(files.identity[0], identity[0]) as certificate, _as_file(files.identity[1], identity[1]) as key:
            context.load_cert_chain(certificate, key, password=_refuse_passphrase)
    return context


def _refuse_passphrase() -> bytes:
    raise ValueError("the key needs a passphrase")  # OpenSSL would prompt on the terminal, and stop all renewals.


def _still_has(path: Path, content: bytes) -> bool:
    try:
        return read_files(path) == (content,)
    except OSError:
        return False


@contextlib.contextmanager
def _as_file(path: Path, content: bytes) -> Iterator[File]:
    """Yields a path with this content, because ssl loads keys only from files. A key is never copied to a disk."""
    if _still_has(path, content):
        yield path
    elif hasattr(os, "memfd_create"):
        with open(os.memfd_create("lockd"), "wb") as memory:
            memory.write(content)
            memory.flush()
            yield f"/proc/self/fd/{memory.fileno()}"
    else:
        raise OSError(f"{path} has changed")

"""The credentials of a client: its TLS context and access token. The environment variables are those of lockctl."""
import functools
import os
import re
import ssl
from pathlib import Path
from typing import NamedTuple

from .core.link import LinkIdentity
from .endpoints import Endpoint
from .tls_files import File, TlsFiles, check_secret_path, read_file, read_files, remake_context, tls_context
from .versions import Content, Version, Versions

# ASCII text in UTF-8, UTF-16LE or UTF-16BE. In any other file, dropping bytes could leave a different token.
_ASCII_TEXT = rb"(\xef\xbb\xbf)?[\t-\r -~]*|(\xff\xfe)?([\t-\r -~]\0)*|(\xfe\xff)?(\0[\t-\r -~])*"


class Credentials(NamedTuple):
    """The versions that one connection uses."""
    endpoint: Endpoint
    authority: Version
    certificate: Version
    token: Version
    is_quiet: bool  # It was dialed as a spare, so its failures are not logged.


class Identity:
    """Reads the files again before each dial of a search, and falls back to the previous ones if a node refuses them.

    The three credentials change independently, so a wrong CA file does not block the renewal of the certificate.
    Only the driver's thread uses an identity. The driver logs and removes its `warnings`.
    """

    def __init__(self, tls: ssl.SSLContext | None, token_file: File | None) -> None:
        self.warnings: list[str] = []
        self.has_tls = tls is not None
        self._model = tls
        files = getattr(tls, "lockd_files", None)
        self._files = files if isinstance(files, TlsFiles) else None
        self._authority, self._certificate = Versions("CA file", "", (), None), Versions("certificate", "", (), None)
        if files := self._files:
            self._authority = Versions("CA file", str(files.authority), files.authority_content,
                                       functools.partial(read_files, files.authority))
        if files and files.identity:
            self._certificate = Versions("certificate", str(files.identity[0]), files.identity_content,
                                         functools.partial(read_files, *files.identity))
        if tls is not None:
            self._certificate.newest.contexts[self._authority.newest.content] = tls
        self._token = _token_versions(token_file)
        self._principal = self._token if token_file else self._certificate

    def choose(self, endpoint: Endpoint, now: float, is_quiet: bool = False) -> Credentials:
        warnings = None if is_quiet else self.warnings
        if not is_quiet:  # While the session is renewed, a file system that hangs must not stop this thread.
            self.reload(now, warnings)
        authority, certificate, token = (each.choose(endpoint, now, warnings)
                                         for each in (self._authority, self._certificate, self._token))
        return Credentials(endpoint, authority, certificate, token, is_quiet)

    def reload(self, now: float, warnings: list[str] | None) -> None:
        self._authority.reload(lambda version: self._context(version, Version(())), now, warnings)
        self._certificate.reload(lambda version: self._context(self._authority.newest, version), now, warnings)
        self._token.reload(lambda version: None, now, warnings)

    def newest(self) -> tuple[Version, Version, Version]:
        return self._authority.newest, self._certificate.newest, self._token.newest

    def has_changed(self) -> bool:
        """Returns whether `reload` would find new contents. Any thread may call it."""
        return any(each.has_changed() for each in (self._authority, self._certificate, self._token))

    def context(self, used: Credentials) -> ssl.SSLContext | None:
        """Returns None for plain TCP. Raises OSError or ValueError if an earlier certificate cannot be loaded again."""
        return self._context(used.authority, used.certificate)

    def describe(self, used: Credentials) -> LinkIdentity:
        principal = self._principal_of(used)
        return LinkIdentity(used.token.content[0], self._principal.is_unproven(principal),
                            self._principal.has_other_than(principal))

    def on_node_untrusted(self, used: Credentials, why: str, now: float) -> bool:
        """Returns whether another CA file is worth trying at this node."""
        return self._authority.on_refused(used.authority, used.endpoint, why, now, None if used.is_quiet else self.warnings)

    def on_certificate_refused(self, used: Credentials, why: str, now: float) -> bool:
        """Returns whether another certificate is worth trying at this node. An empty `why` is not reported."""
        return self._certificate.on_refused(used.certificate, used.endpoint, why, now, None if used.is_quiet else self.warnings)

    def on_denied(self, used: Credentials, why: str, now: float) -> None:
        self._principal.on_refused(self._principal_of(used), used.endpoint, why, now, self.warnings)

    def on_accepted(self, used: Credentials) -> None:
        self._authority.on_accepted(used.authority)
        self._certificate.on_accepted(used.certificate)
        self._token.on_accepted(used.token)

    def _principal_of(self, used: Credentials) -> Version:
        return used.token if self._principal is self._token else used.certificate

    def _context(self, authority: Version, certificate: Version) -> ssl.SSLContext | None:
        if self._model and self._files and authority.content not in certificate.contexts:
            context = remake_context(self._model, self._files, authority.content, certificate.content)
            in_use = self._authority.newest.content, self._authority.working.content
            certificate.contexts = {key: each for key, each in certificate.contexts.items() if key in in_use}
            certificate.contexts[authority.content] = context
        return certificate.contexts.get(authority.content)


def find_identity(tls: ssl.SSLContext | None, token_file: File | None) -> Identity:
    if tls is not None and not hasattr(tls, "wrap_bio"):  # gevent and eventlet replace the class ssl.SSLContext.
        raise TypeError(f"tls must be an ssl.SSLContext, such as lockd.tls_context('authority.crt'), not {tls!r}")
    authority, certificate, key = (os.environ.get(f"LOCKD_{name}") or None for name in ("AUTHORITY", "CERTIFICATE", "KEY"))
    if tls is None and key and not certificate and not authority:
        raise ValueError("LOCKD_KEY needs LOCKD_CERTIFICATE and LOCKD_AUTHORITY; set them, or unset it to connect without TLS")
    if tls is None and authority:
        tls = tls_context(authority, certificate, key)
    token_file = token_file or os.environ.get("LOCKD_TOKEN_FILE")
    if tls is None and (token_file or certificate):
        raise ValueError("an access token or a certificate needs TLS: pass tls=, or set LOCKD_AUTHORITY")
    return Identity(tls, token_file)


def _token_versions(file: File | None) -> Versions:
    if not file:
        return Versions("token file", "", (b"",), None)
    if not isinstance(file, (str, os.PathLike)):
        raise TypeError(f"token_file must be the path of a file, not {type(file).__name__}")
    check_secret_path("token_file or LOCKD_TOKEN_FILE", file)
    path = Path(file).absolute()

    def read() -> Content:
        return (_parse_token(path, *read_files(path)),)

    return Versions("token file", str(path), (_parse_token(file, read_file(path)),), read if path.is_file() else None)


def _parse_token(file: File, data: bytes) -> bytes:
    token = data.translate(None, b"\0\xef\xbb\xbf\xfe\xff").strip()  # Windows PowerShell writes UTF-16.
    if not re.fullmatch(_ASCII_TEXT, data) or not 16 <= len(token) <= 256:
        raise ValueError(f"cannot load token_file {file}: an access token has 16 to 256 ASCII characters, saved as UTF-8 or UTF-16")
    return token

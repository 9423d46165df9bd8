"""The credentials of a client: its TLS context and access token. The environment variables are those of lockctl."""
import codecs
import os
import ssl
from pathlib import Path
from typing import NamedTuple

File = str | os.PathLike[str]
_TOKEN_BYTES_MIN, _TOKEN_BYTES_MAX = 16, 256


class Identity(NamedTuple):
    tls: ssl.SSLContext | None
    token: bytes


def tls_context(authority: File, certificate: File | None = None, key: File | None = None) -> ssl.SSLContext:
    """Returns a context for `Client(tls=...)`, from PEM files such as those of `lockd certificates`.

    `authority` has the CA certificates; no other CA is trusted. `certificate` and `key` identify the client (mTLS).
    Raises ValueError if a file cannot be loaded.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.hostname_checks_common_name = False
    try:
        context.load_verify_locations(authority)
        if certificate:
            context.load_cert_chain(certificate, key)
    except OSError as error:
        files = ", ".join(str(file) for file in (authority, certificate, key) if file)
        raise ValueError(f"cannot load the TLS files {files}: {error}") from error
    return context


def find_identity(tls: ssl.SSLContext | None, token_file: File | None) -> Identity:
    if tls is not None and not hasattr(tls, "wrap_bio"):  # gevent and eventlet replace the class ssl.SSLContext.
        raise TypeError(f"tls must be an ssl.SSLContext, such as lockd.tls_context('authority.crt'), not {tls!r}")
    authority, certificate, key = (os.environ.get(f"LOCKD_{name}") or None for name in ("AUTHORITY", "CERTIFICATE", "KEY"))
    if tls is None and authority:
        tls = tls_context(authority, certificate, key)
    token_file = token_file or os.environ.get("LOCKD_TOKEN_FILE")
    if tls is None and (token_file or certificate):
        raise ValueError("an access token or a certificate needs TLS: pass tls=, or set LOCKD_AUTHORITY")
    token = _read_token(token_file) if token_file else b""
    if token_file and not _TOKEN_BYTES_MIN <= len(token) <= _TOKEN_BYTES_MAX:
        raise ValueError(f"the token in token_file {token_file} has {len(token)} bytes, not {_TOKEN_BYTES_MIN} to {_TOKEN_BYTES_MAX}")
    return Identity(tls, token)


def _read_token(file: File) -> bytes:
    if not isinstance(file, (str, os.PathLike)):
        raise TypeError(f"token_file must be the path of a file, not {type(file).__name__}")
    data = Path(file).read_bytes()
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # Windows PowerShell writes such files.
    try:
        token = data.decode("utf-16" if is_utf16 else "utf-8-sig").strip()
        if "\0" not in token:
            return token.encode()
    except UnicodeDecodeError:
        pass
    raise ValueError(f"token_file {file} must be text in UTF-8, or in UTF-16 with a byte order mark")

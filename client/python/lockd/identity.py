"""Who a client is: TLS, its certificate, its token. The variables of the environment are those of lockctl."""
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
    """For `Client(tls=...)`, from the files that `lockd certificates` makes. No other authority is believed."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.hostname_checks_common_name = False
    try:
        context.load_verify_locations(authority)
        if certificate:
            context.load_cert_chain(certificate, key)
    except OSError as error:
        files = ", ".join(str(file) for file in (authority, certificate, key) if file)
        raise ValueError(f"TLS cannot use {files}: {error}") from error
    return context


def find_identity(tls: ssl.SSLContext | None, token_file: File | None) -> Identity:
    authority, certificate, key = (os.environ.get(f"LOCKD_{name}") or None for name in ("AUTHORITY", "CERTIFICATE", "KEY"))
    if tls is None and authority:
        tls = tls_context(authority, certificate, key)
    token_file = token_file or os.environ.get("LOCKD_TOKEN_FILE")
    if tls is None and (token_file or certificate):
        raise ValueError("a token or a certificate needs TLS: give tls=, or set LOCKD_AUTHORITY")
    token = Path(token_file).read_text(encoding="utf-8-sig").strip().encode() if token_file else b""
    if token_file and not _TOKEN_BYTES_MIN <= len(token) <= _TOKEN_BYTES_MAX:
        raise ValueError(f"the token in {token_file} has {len(token)} bytes, not {_TOKEN_BYTES_MIN} to {_TOKEN_BYTES_MAX}")
    return Identity(tls, token)

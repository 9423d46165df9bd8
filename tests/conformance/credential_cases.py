"""The forms of credentials that every client must accept, or refuse with their cause.

docs/clients.md lists them for users. credentials_test.py runs them.
"""
import base64
import codecs
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pki
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import PrivateFormat, pkcs12

PASSWORD = "hunter2hunter2"
URI = "spiffe://example.org/billing"
ROOT = pki.Authority("root")
ISSUER = ROOT.intermediate("issuer")


class Pipe(bytes):
    """The content of a named pipe."""


class Link(bytes):
    """The content of a file behind a symbolic link."""


File = bytes | str  # the content of a file, or the text of the setting itself


@dataclass
class Case:
    name: str
    files: dict[str, File]  # by the variable's name, without LOCKD_
    cause: str = ""  # If it is set, the client must fail with a message that matches it.
    in_handshake: bool = False  # The node refuses it. HTTP clients skip the case, because they retry until their timeout.
    endpoint: str = "{}"


def _key(owner: pki.Certificate, form: PrivateFormat = PrivateFormat.PKCS8, encoding: Any = pki.PEM,
         password: str = "") -> bytes:
    cipher = serialization.BestAvailableEncryption(password.encode()) if password else serialization.NoEncryption()
    return bytes(owner.key.private_bytes(encoding, form, cipher))


def _files(owner: pki.Certificate, form: PrivateFormat = PrivateFormat.PKCS8) -> dict[str, Any]:
    return {"AUTHORITY": ROOT.pem, "CERTIFICATE": owner.chain(), "KEY": _key(owner, form)}


def generated_cases(folder: Path, other_ca: bytes, token: str) -> list[Case]:
    """Returns the cases for a node with the files that `lockd certificates` has written to `folder`."""
    ca = (folder / "authority.crt").read_bytes()
    files: dict[str, File] = {"AUTHORITY": ca, "CERTIFICATE": (folder / "billing-1.crt").read_bytes(),
                              "KEY": (folder / "billing-1.key").read_bytes()}
    line = token + "\r\n"
    encoded_key = base64.b64encode((folder / "billing-1.key").read_bytes()).decode()

    def with_token(content: File) -> dict[str, File]:
        return {"AUTHORITY": ca, "TOKEN_FILE": content}

    return [
        Case("the files of lockd certificates", files),
        Case("a certificate and its key in one file, without a key option",
             {"AUTHORITY": ca, "CERTIFICATE": (folder / "billing-1.crt").read_bytes() + (folder / "billing-1.key").read_bytes()}),
        Case("the current CA and the next one", files | {"AUTHORITY": ca + other_ca}),
        Case("the previous CA and the current one", files | {"AUTHORITY": other_ca + ca}),
        Case("the file of lockctl policy token", with_token((folder / "billing-cron.token").read_bytes())),
        Case("a token without a line end", with_token(token.encode())),
        Case("a token between white space", with_token(f"\n \t{token} \r\n\n".encode())),
        Case("a token in UTF-8 with a byte order mark", with_token(line.encode("utf-8-sig"))),
        Case("a token in UTF-16LE", with_token(codecs.BOM_UTF16_LE + line.encode("utf-16-le"))),
        Case("a token in UTF-16BE", with_token(codecs.BOM_UTF16_BE + line.encode("utf-16-be"))),
        Case("a token in UTF-16LE without a byte order mark", with_token(line.encode("utf-16-le"))),
        Case("a token in UTF-16BE without a byte order mark", with_token(line.encode("utf-16-be"))),
        Case("a token from a pipe", with_token(Pipe(line.encode()))),
        Case("a token with the certificate of another principal", with_token(line.encode()) | {
            "CERTIFICATE": (folder / "shop.crt").read_bytes(), "KEY": (folder / "shop.key").read_bytes()}),

        Case("a token with an umlaut", with_token(f"{token}\u00fc".encode()), "ASCII"),
        Case("a token of two lines", with_token(2 * line.encode()), "unknown|not know|not list", in_handshake=True),
        # Without their zeros and the bytes of byte order marks, these three files would be printable.
        Case("a token with a Latin-1 letter", with_token(token.encode() + b"\xff"), "ASCII"),
        Case("a token with an ideograph in UTF-16", with_token(f"{token}\u4e00".encode("utf-16")), "ASCII"),
        Case("a token of ideographs in UTF-16", with_token(codecs.BOM_UTF16_LE + token.encode()), "ASCII"),
        Case("an empty token file", with_token(b""), r"16( to |\.\.)256"),
        Case("a token that is too long", with_token(5 * token.encode()), r"16( to |\.\.)256"),
        Case("a token file of over 1 MiB", with_token(line.encode() + b" " * 2**20), "1 MiB"),
        Case("the same from a pipe", with_token(Pipe(line.encode() + b" " * 2**20)), "1 MiB"),
        Case("an unknown token", with_token(2 * PASSWORD.encode()), "unknown|not know|not list"),
        Case("a token in place of its path", with_token(token), "TOKEN_FILE.*must be a path"),
        Case("a key in base64 in place of its path", files | {"KEY": encoded_key}, "LOCKD_KEY.*must be a path"),
        Case("the same as the certificate too", files | {"CERTIFICATE": encoded_key, "KEY": encoded_key}, "must be a path"),
        Case("the same without a certificate", {"AUTHORITY": ca, "KEY": encoded_key}, "certificate|key|anonymous"),
        Case("a token without TLS", {"TOKEN_FILE": line.encode()}, "needs TLS|https://"),
        # Node.js sends Basic credentials, which only a proxy accepts.
        Case("a password in an endpoint", files, "password|Bearer", endpoint=f"billing:{PASSWORD}@{{}}"),
        Case("a password with a comma in an endpoint", files, "password", endpoint=f"billing:{PASSWORD},x@{{}}"),
        Case("a token in an endpoint", files, "password|Bearer", endpoint=f"{token}@{{}}"),
    ]


def own_ca_cases() -> list[Case]:
    """Returns the cases for a node that has its certificate from ISSUER, and trusts ROOT."""
    def client(**options: Any) -> pki.Certificate:
        return ISSUER.client("billing-1", **options)

    owner, rsa_owner = client(), client(key=rsa.generate_private_key(65537, 2048))
    files, traditional = _files(owner), PrivateFormat.TraditionalOpenSSL
    parameters = b"-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"
    expired_root = pki.Authority("root", key=ROOT.key, age=2 * pki.DAY, seconds=-pki.DAY)
    archive = pkcs12.serialize_key_and_certificates(b"billing", owner.key, owner.x509, None, serialization.NoEncryption())
    not_pem, mismatch = r"\bPEM\b(?! lib| routines)", "not belong|not match|mismatch"
    order = "the key's certificate must be the first in the file"

    def in_one_file(content: bytes) -> dict[str, Any]:
        return files | {"CERTIFICATE": content, "KEY": content}

    return [
        Case("a root CA, and a certificate with its intermediate", files),
        Case("an intermediate CA without its root", files | {"AUTHORITY": ISSUER.pem}),
        Case("an intermediate CA and its root", files | {"AUTHORITY": ISSUER.pem + ROOT.pem}),
        Case("an expired CA and its renewal", files | {"AUTHORITY": expired_root.pem + ROOT.pem}),
        Case("a chain that ends with the root", files | {"CERTIFICATE": owner.chain() + ROOT.pem}),
        Case("a chain with two intermediates", _files(ISSUER.intermediate("team").client("billing-1"))),
        Case("a certificate with only a URI name", _files(ISSUER.client("", uris=[URI]))),
        Case("a certificate with only a DNS name", _files(ISSUER.client("", hosts=["billing-1.example.org"]))),
        Case("a certificate without extended key usages", _files(ISSUER.issue("billing-1", usages=()))),
        Case("a P-256 key in SEC 1, as from cert-manager", _files(owner, traditional)),
        Case("a key after its parameters, as from openssl ecparam", files | {"KEY": parameters + _key(owner, traditional)}),
        Case("a P-384 key in PKCS #8", _files(client(key=ec.generate_private_key(ec.SECP384R1())))),
        Case("a P-521 key in SEC 1", _files(client(key=ec.generate_private_key(ec.SECP521R1())), traditional)),
        Case("an RSA key in PKCS #1, as from cert-manager", _files(rsa_owner, traditional)),
        Case("an RSA key in PKCS #8", _files(rsa_owner)),
        Case("an Ed25519 key", _files(client(key=ed25519.Ed25519PrivateKey.generate()))),
        Case("one file with the key first, as from cert-manager", in_one_file(owner.key_pem + owner.chain())),
        Case("one file with the key last", in_one_file(owner.chain() + owner.key_pem)),
        Case("text between the entries, as from openssl pkcs12", {
            name: pem.replace(b"-----BEGIN", "Bag Attributes\n    friendlyName: Zoë\n-----BEGIN".encode())
            for name, pem in files.items()}),
        Case("files without a last line end", {name: pem.strip() for name, pem in files.items()}),
        Case("files with CR LF and a byte order mark", {
            name: codecs.BOM_UTF8 + pem.replace(b"\n", b"\r\n") for name, pem in files.items()}),
        Case("symbolic links, as in Kubernetes", {name: Link(pem) for name, pem in files.items()}),
        Case("pipes", {name: Pipe(pem) for name, pem in files.items()}),

        Case("a missing key file", files | {"KEY": "/nonexistent/file"}, "no ?such ?file"),
        Case("an empty CA file", files | {"AUTHORITY": b""}, not_pem),
        Case("a CA in DER", files | {"AUTHORITY": ROOT.x509.public_bytes(pki.DER)}, not_pem),
        Case("a key in DER", files | {"KEY": _key(owner, encoding=pki.DER)}, not_pem),
        Case("a PKCS #12 archive", in_one_file(archive), not_pem),
        Case("a key in UTF-16", files | {"KEY": owner.key_pem.decode().encode("utf-16")}, not_pem),
        Case("the key and the certificate swapped", files | {"CERTIFICATE": owner.key_pem, "KEY": owner.chain()}, not_pem),
        Case("a key in PKCS #8 with a passphrase", files | {"KEY": _key(owner, password=PASSWORD)}, "needs a passphrase"),
        Case("a key in SEC 1 with a passphrase", files | {"KEY": _key(owner, traditional, password=PASSWORD)},
             "needs a passphrase"),
        Case("the key of another certificate", files | {"KEY": client().key_pem}, mismatch),
        Case("a key of another type", files | {"KEY": rsa_owner.key_pem}, mismatch),
        Case("a chain that begins with the root", files | {"CERTIFICATE": ROOT.pem + owner.chain()}, order),
        Case("the same with a key of another type", _files(rsa_owner) | {"CERTIFICATE": ROOT.pem + rsa_owner.chain()}, order),
        # The line protocol cannot carry white space.
        Case("a key in place of its path", files | {"KEY": "".join(owner.key_pem.decode().split())}, "must be a path"),
        Case("an expired certificate", _files(client(age=2 * pki.DAY, seconds=-pki.DAY)), "expired", in_handshake=True),
        Case("a certificate without its intermediate", files | {"CERTIFICATE": owner.pem},
             "unknown.(ca|certificate authority)|not trust", in_handshake=True),
        Case("a CA only for clients", files | {"AUTHORITY": ROOT.intermediate("clients", usages=(pki.CLIENT,)).pem},
             "for servers|issuer|unknown authority|untrusted", in_handshake=True),
        Case("a certificate only for servers", _files(ISSUER.issue("billing-1", usages=(pki.SERVER,))),
             "unsupported.certificate|refuses this program's certificate", in_handshake=True),
    ]


@dataclass
class ServerCase:
    name: str
    authority: bytes  # the client's CA file
    key: bytes  # the server's
    chain: bytes
    is_trusted: bool


def server_cases() -> list[ServerCase]:
    """Returns certificates of servers, from CAs that are restricted by their extended key usages."""
    for_clients, for_servers = (ROOT.intermediate(name, usages=(usage,))
                                for name, usage in (("clients", pki.CLIENT), ("servers", pki.SERVER)))
    wrong, right, elsewhere = for_clients.node(), for_servers.node(), for_servers.node(hosts=["other.test", "127.0.0.2"])
    every_ca = ROOT.pem + for_clients.pem + for_servers.pem
    return [
        ServerCase("an intermediate for servers", for_servers.pem, right.key_pem, right.chain(), True),
        ServerCase("both intermediates in both files", every_ca, right.key_pem, right.chain() + for_clients.pem, True),
        ServerCase("a certificate for another host", every_ca, elsewhere.key_pem, elsewhere.chain(), False),
        ServerCase("an intermediate for clients, in the CA file", every_ca, wrong.key_pem, wrong.pem, False),
        ServerCase("an intermediate for clients, without its root", for_clients.pem + for_servers.pem, wrong.key_pem,
                   wrong.chain(), False),
        ServerCase("an intermediate for clients, from the server", ROOT.pem, wrong.key_pem, wrong.chain(), False),
    ]

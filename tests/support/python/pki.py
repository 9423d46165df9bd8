"""Issues CAs, certificates and revocation lists for tests. Lifetimes are in seconds.

    ca = Authority("root")
    write(folder / "authority.crt", ca.pem)
    ca.node(seconds=5).save(folder, "node")        # node.crt and node.key
    alice = ca.client("alice")
    write(folder / "authority.crl", ca.crl(alice))
"""
import datetime
import ipaddress
import os
from collections.abc import Iterable
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

DAY = 24 * 3600
PEM = serialization.Encoding.PEM
DER = serialization.Encoding.DER
SERVER = ExtendedKeyUsageOID.SERVER_AUTH
CLIENT = ExtendedKeyUsageOID.CLIENT_AUTH


def write(path: Path, content: bytes) -> None:
    """Replaces a file atomically."""
    temporary = path.with_name(path.name + ".tmp")
    temporary.write_bytes(content)
    os.replace(temporary, path)


def _from_now(seconds: float) -> datetime.datetime:
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)


def _name(name: str | x509.Name) -> x509.Name:
    if isinstance(name, x509.Name):
        return name
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)] if name else [])


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _key_usage(*usages: str) -> x509.KeyUsage:
    names = ("digital_signature content_commitment key_encipherment data_encipherment key_agreement key_cert_sign "
             "crl_sign encipher_only decipher_only")
    return x509.KeyUsage(**{name: name in usages for name in names.split()})


class Certificate:
    """A certificate with its key. It is valid from `age` seconds ago until `seconds` from now."""

    def __init__(self, name, issuer, seconds, age, extensions, key=None) -> None:
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.issuer = issuer
        signer = issuer.key if issuer else self.key
        builder = x509.CertificateBuilder(
            issuer.x509.subject if issuer else _name(name), _name(name), self.key.public_key(),
            x509.random_serial_number()).not_valid_before(_from_now(-age)).not_valid_after(_from_now(seconds))
        for extension, critical in [*extensions, (x509.SubjectKeyIdentifier.from_public_key(self.key.public_key()), False),
                                    (x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), False)]:
            builder = builder.add_extension(extension, critical)
        self.x509 = builder.sign(signer, hashes.SHA256())
        self.pem = self.x509.public_bytes(PEM)
        self.key_pem = self.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        self.expiry = self.x509.not_valid_after.replace(tzinfo=datetime.timezone.utc).timestamp()

    def chain(self) -> bytes:
        """Returns this certificate, followed by its intermediates."""
        return self.pem + (self.issuer.chain() if self.issuer and self.issuer.issuer else b"")

    def save(self, folder: Path, name: str) -> "Certificate":
        """Replaces NAME.key and then NAME.crt."""
        write(folder / f"{name}.key", self.key_pem)
        write(folder / f"{name}.crt", self.chain())
        return self


class Authority(Certificate):
    """A root CA, or an intermediate CA if it has an issuer."""

    def __init__(self, name="test CA", issuer=None, *, seconds=365 * DAY, age=60, key=None, usages=()) -> None:
        extensions = [(x509.BasicConstraints(True, None), True), (_key_usage("key_cert_sign", "crl_sign"), True)]
        if usages:
            extensions.append((x509.ExtendedKeyUsage(usages), False))
        super().__init__(name, issuer, seconds, age, extensions, key)
        self._crl_number = 0

    def intermediate(self, name: str, **options) -> "Authority":
        return Authority(name, self, **options)

    def issue(self, name: str | x509.Name, *, hosts: Iterable[str] = (), uris: Iterable[str] = (), other_names=(),
              usages=(SERVER, CLIENT), key_usages=("digital_signature",), extensions=(), seconds: float = DAY,
              age: float = 1, key=None) -> Certificate:
        """`name` is the common name, or the whole subject. `extensions` are pairs of an extension and its criticality."""
        names = [*other_names, *map(_host, hosts), *map(x509.UniformResourceIdentifier, uris)]
        extensions = [(_key_usage(*key_usages), True), *extensions]
        if usages:
            extensions.append((x509.ExtendedKeyUsage(usages), False))
        if names:
            extensions.append((x509.SubjectAlternativeName(names), len(_name(name)) == 0))
        return Certificate(name, self, seconds, age, extensions, key)

    def node(self, name="node", *, hosts=("localhost", "127.0.0.1"), uris=("lockd:node",), **options) -> Certificate:
        return self.issue(name, hosts=hosts, uris=uris, **options)

    def client(self, name, **options) -> Certificate:
        return self.issue(name, usages=(CLIENT,), **options)

    def crl(self, *revoked: Certificate, seconds: float = DAY, age: float = 60, encoding=PEM, extensions=(),
            reason: x509.ReasonFlags | None = None) -> bytes:
        """Returns a revocation list. Each list has a higher number than the one before."""
        self._crl_number += 1
        builder = x509.CertificateRevocationListBuilder(self.x509.subject).last_update(_from_now(-age))
        builder = builder.next_update(_from_now(seconds))
        for extension, critical in [(x509.CRLNumber(self._crl_number), False), *extensions,
                                    (x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), False)]:
            builder = builder.add_extension(extension, critical)
        for certificate in revoked:
            entry = x509.RevokedCertificateBuilder(certificate.x509.serial_number, _from_now(-age))
            if reason:
                entry = entry.add_extension(x509.CRLReason(reason), False)
            builder = builder.add_revoked_certificate(entry.build())
        return builder.sign(self.key, hashes.SHA256()).public_bytes(encoding)

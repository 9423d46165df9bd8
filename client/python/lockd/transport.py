"""A non-blocking TCP connection, with optional TLS."""
import contextlib
import socket
import ssl

from .identity import Credentials

_READ_BYTES = 65536
_HOST_MISMATCHES = (62, 64)  # X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH
_NO_TLS = "does not use TLS (start that node with a certificate, or connect without tls= and LOCKD_AUTHORITY)"
_TLS_ERRORS = {
    "WRONG_VERSION_NUMBER": _NO_TLS,
    "TLSV1_ALERT_UNKNOWN_CA": "refuses this program's certificate: it does not trust the CA",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "refuses this program's certificate: it has expired",
    "SSLV3_ALERT_CERTIFICATE_REVOKED": "refuses this program's certificate: it is revoked",
    "SSLV3_ALERT_BAD_CERTIFICATE": "refuses this program's certificate; see its log for the reason",
}


def explain(error: OSError) -> str:
    """Returns why a connection has failed, without the names of OpenSSL's routines."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"certificate verify failed: {error.verify_message} (check the CA file and the host name)"
    reason = getattr(error, "reason", None) or ""
    return _TLS_ERRORS.get(reason) or error.strerror or str(error)


def is_plain_node(error: OSError) -> bool:
    return _TLS_ERRORS.get(getattr(error, "reason", None) or "") == _NO_TLS


def is_wrong_host(error: OSError) -> bool:
    return isinstance(error, ssl.SSLCertVerificationError) and error.verify_code in _HOST_MISMATCHES


def _probe_while_idle(connection: socket.socket) -> None:
    """A spare sends nothing, so only TCP keep-alive notices that the node's host has rebooted."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    # macOS has another name for the first option. Some systems have none of them, or refuse them.
    for name, value in ("TCP_KEEPIDLE", 20), ("TCP_KEEPALIVE", 20), ("TCP_KEEPINTVL", 5), ("TCP_KEEPCNT", 3):
        with contextlib.suppress(AttributeError, OSError):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class Transport:
    """Buffers outgoing bytes until the socket accepts them. Methods raise OSError if the connection has failed.

    TLS runs on memory buffers, so it behaves the same with the sockets of gevent and eventlet.
    """

    def __init__(self, host: str, tls: ssl.SSLContext | None, credentials: Credentials) -> None:
        self.socket: socket.socket | None = None  # None while the dial is in progress
        self.events = 0  # what the driver's selector is waiting for
        self.host, self._context, self.credentials = host, tls, credentials
        self._unencrypted = bytearray()
        self._outgoing = bytearray()
        self._tls: ssl.SSLObject | None = None
        self.is_secured = False  # This side has verified the node, which may still refuse the client's certificate.
        self.has_plaintext = False
        self.versions_tried = credentials.authority, credentials.certificate, credentials.token  # for it or its replacement
        self._tls_in, self._tls_out = ssl.MemoryBIO(), ssl.MemoryBIO()

    def attach(self, connected: "socket.socket") -> None:
        self.socket = connected
        connected.setblocking(False)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._context:
            _probe_while_idle(connected)
            try:
                self._tls = self._context.wrap_bio(self._tls_in, self._tls_out, server_hostname=self.host)
            except ValueError as error:
                raise ssl.SSLError(str(error)) from None
            self._decrypt(self._tls)

    def write(self, data: bytes) -> None:
        (self._unencrypted if self._context else self._outgoing).extend(data)

    def flush(self) -> bool:
        """Sends as much as possible. Returns whether bytes are left that wait for the socket."""
        if self.socket is None:
            return False
        if self._tls:
            while self._unencrypted and self.is_secured:
                del self._unencrypted[:self._tls.write(self._unencrypted)]
            self._outgoing += self._tls_out.read()
        if self._outgoing:
            try:
                del self._outgoing[:self.socket.send(self._outgoing)]
            except BlockingIOError:
                pass
        return bool(self._outgoing)

    def read(self) -> bytes:
        """Returns the bytes that have arrived, which may be none."""
        if self.socket is None:
            return b""
        try:
            data = self.socket.recv(_READ_BYTES)
        except BlockingIOError:
            return b""
        if not data:
            raise ConnectionError("the node closed the connection")
        if not self._tls:
            return data
        self._tls_in.write(data)
        return self._decrypt(self._tls)

    def _decrypt(self, tls: ssl.SSLObject) -> bytes:
        plain = b""
        try:
            if not self.is_secured:
                tls.do_handshake()
                self.is_secured = True
            while chunk := tls.read(_READ_BYTES):
                plain += chunk
                self.has_plaintext = True
        except (ssl.SSLWantReadError, ssl.SSLZeroReturnError):
            pass
        return plain

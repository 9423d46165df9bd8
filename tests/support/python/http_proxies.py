"""Starts nginx or HAProxy on loopback, with the configuration that lockd ships."""
import re
import socket
import subprocess
import tempfile
import unittest
from collections.abc import Mapping, Sequence
from pathlib import Path

import nodes

_EXAMPLES = Path(__file__).parents[3] / "tools/package/examples"
CONFIGURATIONS = {"nginx": _EXAMPLES / "nginx.conf", "haproxy": _EXAMPLES / "haproxy.cfg"}


class HttpProxy:
    """Serves HTTPS at `address`, with a certificate from the CA in `authority`.

    It verifies the nodes with the CA of `identity`, and presents its certificate if it has one.
    """

    def __init__(self, test: unittest.TestCase, kind: str, apis: Sequence[str], identity: Mapping[str, str],
                 requests_max: int = 200) -> None:
        self.address = nodes.free_address(test)
        self._folder = folder = Path(test.enterContext(tempfile.TemporaryDirectory()))
        self.authority = str(folder / "authority.crt")
        subprocess.run([nodes.BIN / "lockd", "certificates", folder], check=True, capture_output=True)
        (folder / "config").write_text(self._configure(CONFIGURATIONS[kind].read_text(), apis, identity, requests_max))
        _start(test, kind, folder, self.address)

    def _configure(self, text: str, apis: Sequence[str], identity: Mapping[str, str], requests_max: int) -> str:
        def servers(match: re.Match[str]) -> str:
            return "".join(match[1].replace("10.0.0.1:7423", api).replace("node1", f"node{number}")
                           for number, api in enumerate(apis))

        words = {"0.0.0.0:443": self.address, "lockd.example.com": "localhost",
                 "16000": "1000", "8000": "400", "4000": str(requests_max),
                 "/run/": f"{self._folder}/", "/var/log/nginx/": f"{self._folder}/",
                 "/etc/lockd/tls/proxy.": f"{self._folder}/node.", "/etc/lockd/tls/client.": f"{self._folder}/client.",
                 "/etc/lockd/tls/authority.crt": identity["LOCKD_AUTHORITY"]}
        if "LOCKD_CERTIFICATE" in identity:
            text = re.sub(r"# (.*/client\.)", r"\1", text)
            certificate, key = (Path(identity[name]).read_text() for name in ("LOCKD_CERTIFICATE", "LOCKD_KEY"))
            for suffix, content in (("crt", certificate), ("key", key), ("pem", certificate + key)):
                (self._folder / f"client.{suffix}").write_text(content)
        text = re.sub("|".join(map(re.escape, words)), lambda match: words[match[0]], text)
        text = re.sub(r"(.* 10\.0\.0\.1:.*\n)(.* 10\.0\.0\..*\n)+", servers, text)
        return text


class TcpBalancer:
    """HAProxy in TCP mode, before the client ports at `address` and before the API ports at `api_address`.

    `checks` is "shipped", "default" for HAProxy's own timing and no fallback, or "none".
    """

    def __init__(self, test: unittest.TestCase, address: str, api_address: str, endpoints: Sequence[str],
                 apis: Sequence[str], sites: Sequence[str], checks: str = "shipped", launcher: Sequence[str] = (),
                 maxconn: int = 2000) -> None:
        self.address = address
        text = (_EXAMPLES / "haproxy-tcp.cfg").read_text()
        text = re.sub(r"(.* node1 .*\n)(.* node\d .*\n)+", lambda match: "".join(
            match[1].replace("node1", f"node{number}").replace("10.0.0.1", f"10.0.0.{number}")
            for number in range(1, len(endpoints) + 1)), text)
        if checks != "shipped":
            text = re.sub(r"(?m)^ *(default-server|use_backend) .*\n", "", text)
        if checks == "none":
            text = re.sub(r" (check port|track) .*", "", text)
        words = {"0.0.0.0:7420": address, "0.0.0.0:7423": api_address, "maxconn 16000": f"maxconn {maxconn}"}
        for number, (endpoint, api, site) in enumerate(zip(endpoints, apis, sites, strict=True), 1):
            words |= {f"10.0.0.{number}:7420 check port 7422": f"{endpoint} check port {site.split(':')[1]}",
                      f"10.0.0.{number}:7420": endpoint, f"10.0.0.{number}:7423": api}
        self._folder = Path(test.enterContext(tempfile.TemporaryDirectory()))
        (self._folder / "config").write_text(re.sub("|".join(map(re.escape, words)), lambda match: words[match[0]], text))
        self.process = _start(test, "haproxy", self._folder, address, launcher)

    def log(self) -> str:
        return (self._folder / "log").read_text()


def _start(test: unittest.TestCase, kind: str, folder: Path, address: str,
           launcher: Sequence[str] = ()) -> "subprocess.Popen[bytes]":
    """Starts the proxy with the file `config` in the folder, and waits until it listens at the address."""
    def listens() -> bool:
        host, port = address.split(":")
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    text = (folder / "config").read_text()
    assert set(re.findall(r"\d+\.\d+\.\d+\.\d+", text)) == {"127.0.0.1"}, text
    flags = ["-e", "stderr", "-g", "daemon off;", "-c"] if kind == "nginx" else ["-db", "-f"]
    with open(folder / "log", "wb") as log:
        process = subprocess.Popen([*launcher, f"/usr/sbin/{kind}", *flags, folder / "config"], stdout=log, stderr=log)
    test.addCleanup(process.wait)
    test.addCleanup(process.terminate)
    nodes.eventually(lambda: process.poll() is not None or listens())
    test.assertIsNone(process.poll(), (folder / "log").read_text())
    return process

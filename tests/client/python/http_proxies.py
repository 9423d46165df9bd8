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
        flags = ["-e", "stderr", "-g", "daemon off;", "-c"] if kind == "nginx" else ["-db", "-f"]
        with open(folder / "log", "wb") as log:
            process = subprocess.Popen([f"/usr/sbin/{kind}", *flags, folder / "config"], stdout=log, stderr=log)
        test.addCleanup(process.wait)
        test.addCleanup(process.terminate)
        nodes.eventually(lambda: process.poll() is not None or self._listens())
        test.assertIsNone(process.poll(), (folder / "log").read_text())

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
        assert set(re.findall(r"\d+\.\d+\.\d+\.\d+", text)) == {"127.0.0.1"}, text
        return text

    def _listens(self) -> bool:
        host, port = self.address.split(":")
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

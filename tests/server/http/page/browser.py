"""Drives headless Chromium through the DevTools protocol, and provides a reverse proxy that adds a path prefix."""
import base64
import contextlib
import http.client
import http.server
import json
import os
import select
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

from nodes import TIMEOUT

KEY_CODES = {"Enter": 13, "Tab": 9, "/": 191}


class Browser:
    """One tab. `errors` collects uncaught exceptions and violations of the Content-Security-Policy."""

    def __init__(self, test):
        program = shutil.which(os.environ.get("CHROMIUM", "chromium"))
        test.assertTrue(program, "chromium is not on PATH; run tools/install_packages browser, or set CHROMIUM")
        profile = test.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        flags = ["--headless", "--remote-debugging-pipe", f"--user-data-dir={profile}", "--disable-gpu", "--disable-quic",
                 "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
                 "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--ignore-certificate-errors",
                 "--hide-scrollbars", "--lang=en-US", *(["--no-sandbox"] if os.geteuid() == 0 else [])]
        # Chromium reads commands from descriptor 3 and replies on descriptor 4.
        self._process = subprocess.Popen(["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh", program, *flags],
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        test.addCleanup(self._close)
        self.errors, self.urls = [], []
        self.password = None  # the reply to a password prompt; None cancels it
        self._unread, self._last_id, self._session = b"", 0, None
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self._session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.call("Fetch.enable", handleAuthRequests=True)
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)

    def _close(self):
        with self._process:
            self._process.stdin.close()  # Chromium exits when the pipe closes
            try:
                self._process.wait(TIMEOUT)
            finally:
                self._process.kill()

    def _send(self, method, **params):
        self._last_id += 1
        message = {"id": self._last_id, "method": method, "params": params, **({"sessionId": self._session} if self._session else {})}
        self._process.stdin.write(json.dumps(message).encode() + b"\0")
        return self._last_id

    def _receive(self):
        while b"\0" not in self._unread:
            assert select.select([self._process.stdout], [], [], 2 * TIMEOUT)[0], "Chromium does not reply"
            data = self._process.stdout.read(1 << 20)
            assert data, "Chromium has exited"
            self._unread += data
        message, self._unread = self._unread.split(b"\0", 1)
        return json.loads(message)

    def _on_event(self, method, params):
        if method == "Runtime.exceptionThrown" or (method == "Log.entryAdded" and "Content Security" in params["entry"]["text"]):
            self.errors.append(params)
        elif method == "Fetch.requestPaused":
            self.urls.append(params["request"]["url"])
            self._send("Fetch.continueRequest", requestId=params["requestId"])
        elif method == "Fetch.authRequired":
            reply = ({"response": "ProvideCredentials", "username": "me", "password": self.password} if self.password
                     else {"response": "CancelAuth"})
            self._send("Fetch.continueWithAuth", requestId=params["requestId"], authChallengeResponse=reply)

    def call(self, method, **params):
        wanted = self._send(method, **params)
        while (message := self._receive()).get("id") != wanted:
            self._on_event(message.get("method"), message.get("params"))
        assert "error" not in message, message
        return message["result"]

    def evaluate(self, expression):
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in result, result
        return result["result"].get("value")

    def open(self, url):
        self.call("Page.navigate", url=url)

    def texts(self, selector):
        """Returns the visible text of each matching element, with single spaces between words."""
        found = self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map((it) => it.innerText)")
        return [" ".join(text.split()) for text in found]

    def wait_for(self, text, selector="body"):
        deadline = time.monotonic() + TIMEOUT
        while not any(text in found for found in self.texts(selector)):
            assert time.monotonic() < deadline and not self.errors, f"no {text!r} in {selector}: {self.texts('body')} {self.errors}"
            time.sleep(0.1)

    def click(self, label):
        self.evaluate(f"[...document.querySelectorAll('a, button')].find((it) => it.innerText === {json.dumps(label)}).click()")

    def press(self, key):
        text = {"Enter": "\r", "Tab": ""}.get(key, key)
        self.call("Input.dispatchKeyEvent", type="keyDown", key=key, text=text, windowsVirtualKeyCode=KEY_CODES[key])
        self.call("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=KEY_CODES[key])

    def emulate(self, width, height, scheme="light"):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 500)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self, path):
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        image = self.call("Page.captureScreenshot", captureBeyondViewport=True, clip={**size, "scale": 1})
        Path(path).write_bytes(base64.b64decode(image["data"]))


class Proxy:
    """Serves a node's HTTP port below `url`, as `kubectl proxy` does. If `refusal` is set, replies with that status.

    `before` is called with the path of each request, and can delay it.
    """

    PREFIX = "/api/v1/namespaces/default/pods/lockd-0:7422/proxy"

    def __init__(self, test, site):
        self.site, self.refusal = site, None
        self.before: Callable[[str], object] = lambda path: None
        proxy = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                status, kind, body = proxy.respond(self.path)
                with contextlib.suppress(ConnectionError):  # The browser may have left the page.
                    self.send_response(status)
                    self.send_header("Content-Type", kind)
                    self.end_headers()
                    self.wfile.write(body)

            def log_message(self, *_):
                pass

        server = test.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        test.addCleanup(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}{self.PREFIX}/"

    def respond(self, path):
        self.before(path)
        if self.refusal or not path.startswith(self.PREFIX):
            return self.refusal or 404, "text/plain", b"refused by the proxy"
        node = http.client.HTTPConnection(self.site, timeout=TIMEOUT)
        try:
            node.request("GET", path.removeprefix(self.PREFIX))
            response = node.getresponse()
            return response.status, response.getheader("Content-Type"), response.read()
        except (OSError, http.client.HTTPException):
            return 502, "text/plain", b"the proxy cannot reach the node"
        finally:
            node.close()

"""hosted_app.py under real Celery, gunicorn and multiprocessing. The job `python` of `.ci/run --full` runs this."""
import contextlib
import http.client
import importlib
import json
import multiprocessing
import os
import re
import socket
import subprocess
import sys
import textwrap
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from nodes import BIN, TIMEOUT, ApiCluster, eventually, free_address, shared_cluster

ROOT = Path(__file__).resolve().parents[3]


class HostsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ["HOSTED_APP_ENDPOINT"] = shared_cluster().endpoints[0]
        cls.enterClassContext(contextlib.chdir(shared_cluster().folder))
        os.mkdir("queue")
        cls.app = importlib.import_module("hosted_app")
        cls.addClassCleanup(cls.app.client.close)

    def start(self, *words, **options):
        path = f"{os.path.dirname(self.app.__file__)}:{os.environ['PYTHONPATH']}"
        host = subprocess.Popen([sys.executable, "-m", *words], env=os.environ | {"PYTHONPATH": path}, **options)
        self.addCleanup(host.kill)
        self.addCleanup(host.wait, TIMEOUT)
        self.addCleanup(host.terminate)

    def test_celery_prefork_with_time_limits(self):
        def run_jobs():
            self.assertEqual(len({result.get(2 * TIMEOUT) for result in [self.app.task.delay() for _ in range(4)]}), 4)

        self.start("celery", "--quiet", "--app=hosted_app", "worker", "--pool=prefork", "--concurrency=2",
                   "--loglevel=critical", "--without-mingle", "--without-gossip", "--without-heartbeat")
        run_jobs()
        for task, error in ((self.app.exceed_soft_limit, "SoftTimeLimitExceeded"),
                            (self.app.exceed_hard_limit, "TimeLimitExceeded")):
            self.assertEqual(type(task.delay().get(TIMEOUT, propagate=False)).__name__, error)
            run_jobs()

    def test_gunicorn_with_preload(self):
        def get(_):
            with contextlib.closing(http.client.HTTPConnection(*listener.getsockname(), timeout=TIMEOUT)) as connection:
                connection.request("GET", "/")
                return int(connection.getresponse().read())

        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.start("gunicorn", "--preload", "--workers=2", "--max-requests=3", "--log-level=warning",
                   f"--bind=fd://{listener.fileno()}", "hosted_app:site", pass_fds=[listener.fileno()])
        with ThreadPoolExecutor(4) as threads:
            self.assertEqual(len(set(threads.map(get, range(12)))), 12)

    def test_the_recipe_that_passes_a_lease_from_a_web_request_to_a_task(self):
        def post():
            with contextlib.closing(http.client.HTTPConnection(*listener.getsockname(), timeout=TIMEOUT)) as connection:
                connection.request("POST", "/")
                return connection.getresponse().status

        def status():
            return json.loads(cluster.ask("get", "export/7", "--json"))["status"]

        cluster = ApiCluster(self, 1)
        self.enterContext(contextlib.chdir(cluster.folder))
        [recipe] = re.findall(r"(?s)```python skip=.tests/client/python/hosts_test.*?\n(.*?)```", (ROOT / "docs/recipes.md").read_text())
        os.mkdir("queue")
        Path("exports.py").write_text(recipe + textwrap.dedent(f"""
            import os, pathlib, time
            NODES = ["http://{free_address(self)}", "http://{cluster.apis[0]}"]
            app.conf.update(broker_url="filesystem://", broker_transport_options={self.app.app.conf.broker_transport_options})
            def write_export(customer, token):
                pathlib.Path("started").write_text(token)
                while not os.path.exists("may_end"):
                    time.sleep(0.02)
                ending = pathlib.Path("may_end").read_text()
                os.remove("may_end")
                if ending:
                    raise SystemExit(ending)  # as at the time limit
            def site(environment, start_response):
                start_response("202 Accepted" if start_export(7) else "409 Conflict", [])
                return []
            """))
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.start("gunicorn", "--workers=2", "--log-level=warning", f"--bind=fd://{listener.fileno()}", "exports:site",
                   pass_fds=[listener.fileno()])
        self.assertEqual([post(), post()], [202, 409])
        cluster.ask("unlock", "export/7")  # The first task must not export, but confirm the loss.
        self.start("celery", "--quiet", "--app=exports", "worker", "--pool=prefork", "--concurrency=1", "--loglevel=critical",
                   "--without-mingle", "--without-gossip", "--without-heartbeat")
        self.assertTrue(eventually(lambda: post() == 202))
        token = json.loads(cluster.ask("get", "export/7", "--json"))["token"]
        self.assertTrue(eventually(lambda: os.path.exists("started") and Path("started").read_text()))
        self.assertEqual((Path("started").read_text(), post()), (token, 409))
        Path("may_end").touch()
        self.assertTrue(eventually(lambda: status() == "free"))
        self.assertEqual(post(), 202)
        Path("ending").write_text("killed")
        os.rename("ending", "may_end")
        self.assertTrue(eventually(lambda: not os.path.exists("may_end")))
        self.assertEqual(subprocess.run([BIN / "lockctl", "lock", "export/7", "--wait=2s", "--endpoints", cluster.endpoints[0], "--", "true"],
                                        capture_output=True, check=False).returncode, 124)

    def test_multiprocessing_leaves_no_sessions(self):
        def sessions():
            return {each["session_id"] for each in json.loads(shared_cluster().ask("sessions", "--json"))}

        before = sessions()
        for method in ("fork", "forkserver", "spawn"):
            with self.subTest(method), multiprocessing.get_context(method).Pool(2) as pool:
                self.assertEqual(len(set(pool.map(self.app.job, range(8)))), 8)
                pool.close()
                pool.join()
                self.assertLessEqual(sessions(), before)


if __name__ == "__main__":
    unittest.main()

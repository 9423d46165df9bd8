"""Interrupts, interpreter exit, dropped objects, green threads and other platforms. Runs against a real node."""
import _thread
import functools
import gc
import importlib.util
import itertools
import os
import re
import signal
import socket
import subprocess
import sys
import textwrap
import threading
import time
import unittest
import warnings
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import lockd
from interrupts import interrupt_at, interrupt_before
from lockd import clock, entry
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, capture_log, eventually, shared_cluster

_COUNT_CONNECTIONS = """
import io, os, pathlib, sys
def connections(endpoints):
    files = {os.path.basename(os.path.realpath(each)) for each in pathlib.Path("/proc/self/fd").iterdir()}
    ports = {int(each.split(":")[1]) for each in endpoints}
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return sum(int(row[2][-4:], 16) in ports and f"socket:[{row[9]}]" in files for row in rows)
"""


class ProcessTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT))

    def run_script(self, script: str, before_import: str = "") -> str:
        source = f"{before_import}\nimport lockd, threading, time\nclient = lockd.Client(ttl=3600)\n{textwrap.dedent(script)}"
        return self.run_python("-c", source)

    def run_python(self, *arguments: str | Path) -> str:
        done = subprocess.run([sys.executable, "-Wignore:This process", *arguments],  # the warning of fork()
                              capture_output=True, text=True, timeout=TIMEOUT, check=False,
                              env={**os.environ, "LOCKD_ENDPOINTS": self.cluster.endpoints[0]})
        errors = [line for line in done.stderr.splitlines() if not re.match("lost the lock |lock '.*' was dropped", line)]
        self.assertEqual((done.returncode, errors), (0, []))
        return done.stdout

    def test_a_release_in_a_finalizer_at_the_exit_is_silent(self) -> None:
        for place in "worker", "threading.worker", "lockd.base.worker":
            self.run_script(f"""
                class Worker:
                    def __del__(self):
                        self.lock.release()
                {place} = Worker()
                {place}.lock = client.lock("finalized", wait=0)""")

    def test_without_a_terminal_a_passphrase_comes_from_the_input_if_ssl_asks_for_it(self) -> None:
        folder = self.cluster.folder / "tls"
        subprocess.run([BIN / "lockd", "certificates", folder], check=True, capture_output=True)
        subprocess.run("openssl pkey -in node.key -out secret.key -aes256 -passout pass:sesame".split(), cwd=folder, check=True)
        files = [folder / name for name in ("authority.crt", "node.crt", "secret.key")]
        plain, done = (subprocess.run([sys.executable, "-c", script, *files], input="sesame\n", text=True, capture_output=True,
                                      start_new_session=True, timeout=TIMEOUT, check=False)
                       for script in ("import ssl, sys; ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(*sys.argv[2:])",
                                      "import lockd, sys; lockd.tls_context(*sys.argv[1:])"))
        if sys.version_info < (3, 15) or plain.returncode == 0:
            self.assertEqual(done.returncode, 0, done.stderr)
        else:  # The module ssl of Python 3.15.1 never asks, even on a terminal.
            self.assertRegex(done.stderr, r"ValueError: cannot load the TLS files .*\(the key needs a passphrase\)")

    def test_an_unconfirmed_or_missing_resignation_is_logged_before_the_process_ends(self) -> None:
        cluster, leaders = Cluster(self, 1, "--segment-bytes=1MiB"), []
        start = ("import asyncio, lockd, logging, time\n"
                 "logging.getLogger('lockd').addFilter(lambda _: not time.sleep(0.1))\n"
                 f"settings = dict(endpoints={cluster.endpoints}, ttl=3600, timeout=3600)\n")
        for script in ("c = lockd.Client(**settings); term = c.election('a').campaign(); input('leads\\n')",
                       "with lockd.Client(**settings) as c: term = c.election('b').campaign(); input('leads\\n')",
                       "async def main():\n"
                       "  async with lockd.AsyncClient(**settings) as c:\n"
                       "    term = await c.election('c').campaign(); input('leads\\n')\n"
                       "    resignation = asyncio.create_task(term.release()); await asyncio.sleep(0)\n"
                       "asyncio.run(main())"):
            leader = self.enterContext(subprocess.Popen([sys.executable, "-c", start + script], text=True, stdin=subprocess.PIPE,
                                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
            self.assertEqual(leader.stdout.readline(), "leads\n")
            leaders.append(leader)
        cluster.nodes[0].kill()
        cluster.nodes[0].wait()
        for leader in leaders:
            print(file=leader.stdin, flush=True)
        for leader, warning in zip(leaders, ("is not confirmed", "its client was closed", "is not confirmed")):
            output = leader.communicate(timeout=TIMEOUT)[0]
            self.assertEqual(output.count(warning), 1, output)

    def test_examples(self) -> None:
        folder = Path(__file__).resolve().parents[3] / "client/examples/python"
        self.assertRegex(self.run_python(folder / "locked_counter.py", self.cluster.folder / "counter"), "^count 1, ")
        self.assertEqual(len(self.run_python(folder / "async_workers.py").splitlines()), 6)
        self.assertRegex(self.run_python(folder / "leader.py", "me", "1"), "^step 0, ")

    def test_the_programs_of_the_guide(self) -> None:
        guide = (Path(__file__).resolve().parents[3] / "docs/python.md").read_text()
        programs = re.findall(r"```python\n(.*?)```", guide, re.DOTALL)
        programs = [each for each in programs if "apscheduler" not in each]  # schedulers_test.py runs that one.
        self.assertGreater(len(programs), 5)
        for program in programs:
            with self.subTest(program):
                start = "" if "import lockd" in program else "import lockd\nclient = lockd.Client()\n"
                self.assertTrue(self.run_python("-c", start + program))

    def test_an_interrupt_at_any_point_leaves_nothing_held(self) -> None:
        def block(make: Callable[[], lockd.Lock | lockd.RLock]) -> Callable[[], None]:
            def run() -> None:
                with make():
                    pass
            return run

        def direct() -> None:
            with self.client.lock("i"):
                pass

        reused = self.client.lock("i")
        reused.release()
        programs = {"block": block(lambda: self.client.lock("i")), "reused": block(lambda: reused),
                    "release": lambda: self.client.lock("i").release(), "rlock": block(lambda: self.client.rlock("i")),
                    "decorator": self.client.locked("i")(lambda: None), "direct": direct}
        for name, program in programs.items():
            for point in itertools.count():
                with self.subTest(name, point=point):
                    was_interrupted = interrupt_at(point, program)
                    self.client.lock("i", wait=TIMEOUT / 10).release()
                if not was_interrupted:
                    break
            self.assertGreater(point, 20)

    @unittest.skipUnless(entry.IS_EFFECTIVE, "needs Python 3.13 or older")
    def test_an_interrupt_between_lock_and_its_with_statement_leaves_nothing_held(self) -> None:
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, signal.default_int_handler))
        interrupt = map(_thread.interrupt_main, [signal.SIGUSR1])  # Unlike a call, unpacking leaves the signal pending.
        with self.assertRaises(KeyboardInterrupt), [self.client.lock("between"), *interrupt][0]:
            self.fail("the block has started")
        self.client.lock("between", wait=TIMEOUT / 10).release()

    def test_a_decorated_function_releases_despite_an_interrupt_before_enter_or_exit(self) -> None:
        for reentrant, method in itertools.product((False, True), ("__enter__", "__exit__")):
            interrupt_before(method, self.client.locked("limit", reentrant=reentrant)(lambda: None))
            self.client.lock("limit", wait=TIMEOUT / 10).release()
        interrupt_before("__exit__", lambda: self.client.election("limit").run(lambda lock: None))
        self.client.lock("limit", wait=TIMEOUT / 10).release()

    def test_a_lock_that_an_interrupt_keeps_from_being_released_warns(self) -> None:
        def program(name: str) -> None:
            lock = self.client.lock(name)
            with lock:
                pass

        log = capture_log(self)
        for method in ("__exit__",) if entry.IS_EFFECTIVE else ("__enter__", "__exit__"):
            with self.subTest(method), self.assertWarnsRegex(ResourceWarning, f"'{method}' was dropped"):
                interrupt_before(method, functools.partial(program, method))
                gc.collect()
            self.assertTrue(eventually(lambda: f"'{method}' was dropped" in str(log)))
            self.assertEqual(self.client.get(method).status, "held")
            self.cluster.ask("unlock", method, "--now")

    def test_a_dropped_lock_warns_and_stays_held_although_its_client_is_dropped(self) -> None:
        threads = set(threading.enumerate())
        with self.assertWarnsRegex(ResourceWarning, "'dropped' was dropped"):
            lockd.Client(self.cluster.endpoints, ttl=5).lock("dropped")
        [driver] = [thread for thread in set(threading.enumerate()) - threads if thread.name == "lockd"]
        gc.collect()
        self.assertRaises(lockd.TimedOut, self.client.lock, "dropped", wait=0.05)
        self.cluster.ask("unlock", "dropped")
        driver.join(TIMEOUT)
        self.assertFalse(driver.is_alive(), "the client waits for a release that cannot come")

    def test_a_dropped_client_that_holds_nothing_ends(self) -> None:
        def in_use() -> set[object]:
            return {*threading.enumerate(), *os.listdir("/proc/self/fd")}

        with self.client.lock("busy"), warnings.catch_warnings():
            warnings.simplefilter("error")
            before = in_use()
            for _ in range(5):
                lockd.Client(self.cluster.endpoints)
                lockd.Client(self.cluster.endpoints).lock("a").release()
                self.assertRaises(lockd.TimedOut, lockd.Client(self.cluster.endpoints).lock, "busy", wait=0)
            self.assertTrue(eventually(lambda: in_use() <= before), in_use() - before)

    def test_exit_releases_all_locks_except_those_of_open_blocks_and_daemon_threads(self) -> None:
        output = self.run_script("""
            def stay_inside():
                with client.lock("exit/daemon"):
                    time.sleep(3600)

            def generate():
                with client.lock("exit/generator"):
                    yield

            client.lock("exit/plain")
            handed_on = client.lock("exit/handed on").hand_on()
            lockd.Client(ttl=3600).lock("exit/dropped client")
            next(suspended := generate())
            threading.Thread(target=stay_inside, daemon=True).start()
            threading.Thread(target=client.lock, args=["exit/plain"], daemon=True).start()
            while not (client.get("exit/plain").waiters and client.get("exit/daemon").holders):
                time.sleep(0.01)
            if (child := os.fork()) == 0:
                raise SystemExit
            os.waitpid(child, 0)
            print(len(client.list("exit/")))
            parent = os.getpid()
            """, before_import=textwrap.dedent("""
            import atexit, os
            parent = 0
            atexit.register(lambda: parent and print(client.lock("exit/late handler").release()))
            """))
        self.assertEqual(output.split(), ["5", "None"])
        self.assertEqual([(each.name, each.waiters) for each in self.client.list("exit/")],
                         [("exit/daemon", 0), ("exit/generator", 0), ("exit/handed on", 0)])

    def test_exit_handlers_run_under_their_locks(self) -> None:
        output = self.run_script("""
            stack.enter_context(block := client.lock("handler/block"))
            plain = client.lock("handler/plain")
            """, before_import=textwrap.dedent("""
            import atexit, contextlib
            stack = contextlib.ExitStack()

            @atexit.register
            def clean_up():
                with stack:
                    print(block.held, plain.held, len(client.list("handler/")))
            """))
        self.assertEqual((output, self.client.list("handler/")), ("True True 2\n", []))

    def test_objects_that_outlive_the_modules_print_no_traceback(self) -> None:
        for number, (modules, end) in enumerate(itertools.product(("[os]", "list(sys.modules.values())"), ("", "client.close()"))):
            with self.subTest(modules=modules, end=end):
                self.run_script(f"""
                    import os, sys
                    os.kept = {modules}, client, client.lock("outlives/{number}")
                    {end}
                    """)

    def test_a_finalizer_can_close_a_client_that_outlives_the_modules(self) -> None:
        for modules in ("[os]", "list(sys.modules.values())"):
            with self.subTest(modules=modules):
                self.run_script(f"""
                    import os, sys
                    class Owner:
                        def __del__(self, client=client):
                            client.close()
                    os.kept = {modules}, Owner()
                    """)

    def test_a_close_in_a_signal_handler_keeps_the_lock_until_its_block_ends(self) -> None:
        self.run_script("""
            import contextlib, signal
            signal.signal(signal.SIGTERM, lambda *_: client.close())
            with contextlib.suppress(lockd.LockLost), client.lock("signalled") as lock:
                signal.raise_signal(signal.SIGTERM)
                assert not lock.held and lockd.Client().get("signalled").holders
            """)
        with self.client.lock("signalled", wait=0) as lock:
            self.assertEqual(lock.previous, "expired")

    def test_a_close_in_a_signal_handler_keeps_a_handle_of_the_interrupted_thread_until_the_exit(self) -> None:
        self.run_script("""
            import signal
            signal.signal(signal.SIGTERM, lambda *_: client.close())
            lock = client.lock("interrupted")
            signal.raise_signal(signal.SIGTERM)
            assert not lock.held and lockd.Client().get("interrupted").holders
            """)
        with self.client.lock("interrupted", wait=0) as lock:
            self.assertEqual(lock.previous, "expired")

    def test_exit_waits_for_callbacks(self) -> None:
        for first_step in ("None", "client.close()"):
            output = self.run_script(f"""
                import subprocess
                lock = client.lock("callback")
                lock.on_lost(lambda: ({first_step}, time.sleep(0.3), print("cleaned up")))
                subprocess.run(["{BIN}/lockctl", "unlock", "callback"], stdout=subprocess.DEVNULL, check=True)
                lock.wait_until_lost()
                """)
            self.assertEqual((output, self.client.get("callback").status), ("cleaned up\n", "free"))

    def test_a_script_without_threads_cannot_wait_for_its_own_lock(self) -> None:
        self.assertEqual(self.run_script("""
            first = client.lock("twice")
            try:
                client.lock("twice")
            except lockd.Deadlock:
                print("deadlock")
            """), "deadlock\n")

    @unittest.skipUnless(all(map(importlib.util.find_spec, ("eventlet", "gevent"))), "needs eventlet and gevent")
    def test_green_threads(self) -> None:
        for library, patch in (("eventlet", "import eventlet; eventlet.monkey_patch()"),
                               ("gevent", "import gevent.monkey; gevent.monkey.patch_all()")):
            with self.subTest(library):
                output = self.run_script(f"""
                    lock = client.lock("{library}")
                    def work(number):
                        with lock:
                            print("in", end=" ")
                            time.sleep(0.01)
                            print(lock.held, end=" ")
                    for each in [{library}.spawn(work, number) for number in range(3)]:
                        each.{"wait" if library == "eventlet" else "get"}()
                    client.lock("{library}")
                    """, before_import=patch)
                self.assertEqual((output, self.client.get(library).status), ("in True " * 3, "free"))

    @unittest.skipUnless(all(map(importlib.util.find_spec, ("eventlet", "gevent"))), "needs eventlet and gevent")
    def test_green_threads_with_a_host_name_and_tls(self) -> None:
        cluster = SecureCluster(self, 1)
        endpoint, files = cluster.endpoints[0].replace("127.0.0.1", "localhost"), list(cluster.identity("admin").values())
        for patch in "import eventlet; eventlet.monkey_patch()", "import gevent.monkey; gevent.monkey.patch_all()":
            with self.subTest(patch):
                self.assertEqual(self.run_script(f"""
                    with lockd.Client("{endpoint}", tls=lockd.tls_context(*{files})).lock("a", wait=30) as lock:
                        print(lock.held)
                    """, before_import=patch), "True\n")

    @unittest.skipUnless(all(map(importlib.util.find_spec, ("eventlet", "gevent"))), "needs eventlet and gevent")
    def test_a_check_of_the_credentials_that_hangs_stops_neither_the_program_nor_its_exit(self) -> None:
        cluster = SecureCluster(self, 1)  # A client without spares checks them too.
        files = list(cluster.identity("admin").values())
        for patch in "", "import eventlet; eventlet.monkey_patch()", "import gevent.monkey; gevent.monkey.patch_all()":
            with self.subTest(patch):
                self.assertEqual(self.run_script(f"""
                    import posix
                    checks = []
                    def hang(identity):
                        checks.append(identity)
                        posix.read(posix.pipe()[0], 1)  # Like the read of a file, it does not yield to green threads.
                    lockd.identity.Identity.has_changed = hang
                    lockd.core.timers.CREDENTIALS_CHECK = 0.1
                    with lockd.Client("{cluster.endpoints[0]}", tls=lockd.tls_context(*{files})).lock("a", wait=30) as lock:
                        while not checks:
                            time.sleep(0.05)
                        print(lock.held)
                    """, before_import=patch), "True\n")

    @unittest.skipUnless(all(map(importlib.util.find_spec, ("eventlet", "gevent"))), "needs eventlet and gevent")
    def test_a_forked_child_with_green_threads_locks(self) -> None:
        for patch in "import eventlet; eventlet.monkey_patch()", "import gevent.monkey; gevent.monkey.patch_all()":
            with self.subTest(patch):
                self.assertEqual(self.run_script("""
                    import io, os, sys
                    with client.lock("green parent") as lock:
                        time.sleep(0.2)
                        if not (child := os.fork()):
                            sys.stderr = io.StringIO()  # eventlet reports the end of every thread that has survived a fork.
                            for _ in range(10):
                                with client.lock("green child"):
                                    time.sleep(0.1)
                            os._exit(0)
                        print(os.waitpid(child, 0)[1], lock.held)
                    """, before_import=patch), "0 True\n")

    @unittest.skipUnless(all(map(importlib.util.find_spec, ("eventlet", "gevent"))), "needs eventlet and gevent")
    def test_a_forked_child_inherits_no_spare_and_gets_its_own(self) -> None:
        cluster = SecureCluster(self, 3)
        endpoint, files = cluster.endpoints[cluster.leader()], list(cluster.identity("admin").values())
        for patch in "", "import eventlet; eventlet.monkey_patch()", "import gevent.monkey; gevent.monkey.patch_all()":
            with self.subTest(patch):
                self.assertEqual(self.run_script(_COUNT_CONNECTIONS + textwrap.dedent(f"""
                    def await_spares():
                        while connections({cluster.endpoints}) != 3:
                            time.sleep(0.05)
                    client = lockd.Client("{endpoint}", tls=lockd.tls_context(*{files}), ttl=3600)
                    with client.lock("parent") as lock:
                        await_spares()
                        if not (child := os.fork()):
                            sys.stderr = io.StringIO()  # eventlet reports the end of every thread that has survived a fork.
                            inherited = connections({cluster.endpoints})
                            with client.lock("child"):
                                await_spares()
                            os._exit(inherited)
                        print(os.waitpid(child, 0)[1], lock.held)
                        await_spares()
                    """), before_import=patch), "0 True\n")

    def test_a_forked_child_inherits_no_dial_in_progress(self) -> None:
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.create_connection(listener.getsockname()))  # The full queue drops further dials.
        endpoint = "127.0.0.1:%d" % listener.getsockname()[1]
        self.assertEqual(self.run_script(_COUNT_CONNECTIONS + textwrap.dedent(f"""
            threading.Thread(target=lockd.Client("{endpoint}", timeout=3600).get, args=["a"], daemon=True).start()
            while not connections(["{endpoint}"]):
                time.sleep(0.01)
            print(os.waitpid(os.fork() or os._exit(connections(["{endpoint}"])), 0)[1])
            """)), "0\n")

    def test_a_fork_without_a_free_descriptor_reports_no_error(self) -> None:
        self.assertEqual(self.run_script("""
            import os, resource
            client.get("connected")
            resource.setrlimit(resource.RLIMIT_NOFILE, (os.dup(2) + 1,) * 2)
            print(os.waitpid(os.fork() or os._exit(0), 0)[1])
            """), "0\n")

    def test_a_system_without_linux_clocks_poll_and_fork(self) -> None:
        output = self.run_script("print(client.lock('windows').remaining)", before_import=textwrap.dedent("""
            import os, select, time
            del time.CLOCK_BOOTTIME, time.CLOCK_MONOTONIC_RAW, time.clock_gettime, select.poll, select.epoll
            del os.fork, os.register_at_fork
            """))
        self.assertTrue(0.8 * 3600 < float(output) <= 0.9 * 3600, f"{output} must allow for a slewed clock")

    def test_the_clocks_of_linux_and_macos_count_sleep(self) -> None:
        for platform, counting_sleep in (("linux", time.CLOCK_BOOTTIME), ("darwin", time.CLOCK_MONOTONIC_RAW)):
            with mock.patch("time.clock_gettime", lambda which: 160.0 if which == counting_sleep else 100.0):
                self.assertEqual(clock.choose_clock(platform)(), 160)


unittest.main()

"""Tests --env-file with files as people save them."""
import unittest

from lockctl_runs import LockctlTest
from nodes import SecureCluster, free_address


class EnvFileTest(LockctlTest):
    def save(self, text, encoding="utf-8"):
        (self.cluster.folder / "jobs.env").write_bytes(text.replace("NODE", self.cluster.endpoints[0]).encode(encoding))

    def run_job(self, *flags, **variables):
        return self.start("lock", "a", "--env-file", "jobs.env", *flags, "--", "env", **variables)

    def test_each_spelling_overrides_the_environment(self):
        dead = free_address(self)
        for text in ("LOCKD_ENDPOINTS=NODE", f"LOCKD_ENDPOINTS={dead}, NODE\n", "  LOCKD_ENDPOINTS = NODE \n",
                     "export LOCKD_ENDPOINTS='NODE'\n", 'export\tLOCKD_ENDPOINTS="NODE" # production\n',
                     "#!/bin/sh\r\n\r\nLOCKD_ENDPOINTS=NODE\r\nLOCKD_KEY= # none\r\n", "lockd_endpoints = NODE,",
                     '[lockd]\nendpoints = [\n"NODE",\n]', f"LOCKD_ENDPOINTS={dead}\nLOCKD_ENDPOINTS=NODE"):
            for encoding in "utf-8", "utf-8-sig":
                with self.subTest(text, encoding=encoding):
                    self.save(text, encoding)
                    self.run_job(LOCKD_ENDPOINTS=dead).exits(0)

    def test_another_encoding_or_a_pasted_sign_is_named(self):
        for text, encoding, message in (("LOCKD_ENDPOINTS=NODE", "utf-16", "jobs.env:1: this line is not UTF-8"),
                                        ("LOCKD_ENDPOINTS=NODE\nCITY=Köln", "latin-1", "jobs.env:2: this line is not UTF-8"),
                                        ("LOCKD_ENDPOINTS=NODE\nCITY=“Köln”", "utf-8", "jobs.env:2: this line has a curly quote")):
            with self.subTest(text, encoding=encoding):
                self.save(text, encoding)
                self.run_job().exits(2).expect(message)

    def test_a_slip_is_a_usage_error_that_quotes_no_value(self):
        for text, message in (("", "jobs.env names no endpoints"), ("LOKD_ENDPOINTS=NODE", "names no endpoints"),
                              ("\nLOCKD_ENDPOINT=NODE", "jobs.env:2: no client reads LOCKD_ENDPOINT;"),
                              ("LOCKD_ENDPOINTS=\nLOCKD_KEY=", "jobs.env:1: "), ("LOCKD_ENDPOINTS=' , '", "jobs.env:1: "),
                              ("LOCKD_ENDPOINTS: NODE", "jobs.env:1: "), ("LOCKD_ENDPOINTS='NODE", "jobs.env:1: "),
                              ("LOCKD_ENDPOINTS=NODE A=secret", "jobs.env:1: "), ("A=a \\\n -Db=2", "jobs.env:1: "),
                              ("LOCKD_ENDPOINTS=me:secret@NODE", "jobs.env:1: "),
                              ("LOCKD_ENDPOINTS=NODE\nsecret", "jobs.env:2: "), ("LOCKD_ENDPOINTS=NODE\nLOCKD_TOKEN=secret", "jobs.env:2: ")):
            with self.subTest(text):
                self.save(text)
                job = self.run_job().exits(2).expect(message)
                self.assertEqual((job.out, "secret" in job.err), ("", False))
        for path in "", "missing", ".":
            self.start("--env-file", path, "list").exits(2).expect("cannot be read")

    def test_a_flag_without_endpoints_leaves_those_of_the_file(self):
        self.save("LOCKD_ENDPOINTS=NODE")
        for unset in "", ",", " , ":
            self.run_job("--endpoints", unset).exits(0)

    def test_the_job_inherits_the_variables(self):
        lines = ["KEY=#1", 'LIST=["a", "b"]', "http_proxy=$HOME", "LOCKD_CONNECT_TIMEOUT=10s"]
        self.save("\n".join(["LOCKD_ENDPOINTS=NODE", *lines]))
        self.assertLessEqual(set(lines), set(self.run_job(KEY="old").exits(0).out.splitlines()))

    def test_the_flag_counts_anywhere_before_the_command_and_other_flags_override_it(self):
        self.save(f"LOCKD_ENDPOINTS={free_address(self)}")
        for words in ("--env-file=jobs.env", "member", "list"), ("member", "list", "--env-file", "jobs.env"):
            self.start(*words, "--timeout=1s").exits(3)
        self.run_job("--endpoints", self.cluster.endpoints[0]).exits(0)
        self.start("lock", "a", "--", "echo", "--env-file", "jobs.env").exits(0).expect("--env-file jobs.env")

    def test_credentials_from_a_file_of_windows(self):
        self.cluster = SecureCluster(self, 1)
        variables = {"LOCKD_ENDPOINTS": "NODE", **self.cluster.identity("shop")}
        self.save("".join(f"{name} = {value}\r\n" for name, value in variables.items()), "utf-8-sig")
        self.start("--env-file", "jobs.env", "lock", "a", "--", "lockctl", "whoami").exits(0).expect("shop")


unittest.main()

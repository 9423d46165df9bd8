"""Programs outside the checkout use the jar that client/java/build.sh has built: the manual's examples and the benchmark."""
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import nodes

ROOT = Path(__file__).resolve().parents[3]
MANUAL = (ROOT / "docs/java.md").read_text()
SHORT = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
# It neither closes its client nor releases its last lock, so the JVM exits only if all threads are daemons.
EXAMPLES = """
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.*;
import lockd.*;

public class Examples {
  static Executor pool = ForkJoinPool.commonPool();
  static java.util.logging.Logger logger = java.util.logging.Logger.getLogger("lockd");

  // Spring Integration has no Debian package. This is the one abstract method of its interface.
  interface LockRegistry<L extends java.util.concurrent.locks.Lock> { L obtain(Object key); }

  static void write(long token) { System.out.println("wrote with token " + token); }

  public static void main(String[] args) throws Exception {
    LockdClient client = LockdClient.builder().build();
    %s
    client.acquire("left open");
  }
}
"""
# The example must release its lock if the pool rejects the task.
REJECTED = """
pool = task -> { throw new RejectedExecutionException(); };
try {
  %s
  throw new AssertionError("the pool has run the task");
} catch (CompletionException e) {
  if (!(e.getCause() instanceof RejectedExecutionException)) throw e;
}
client.acquire(LockRequest.exclusive("report"), Duration.ofSeconds(30)).close();
"""
# The example must release its lock if that is lost during the downgrade.
LOSS = """
new ProcessBuilder(System.getenv("LOCKD_BIN") + "/lockctl", "unlock", "config", "--timeout=60s").start().waitFor();
while (lock.readLock().isLockedByCurrentThread()) Thread.sleep(10);
"""
LOST = """
logger.setUseParentHandlers(false);
try {
  %s
  throw new AssertionError("the loss was not reported");
} catch (LockLostException e) {
  client.acquire(LockRequest.exclusive("config"), Duration.ZERO).close();
}
"""


class ProgramTest(unittest.TestCase):
    def run_program(self, *words, **options):
        done = subprocess.run(words, capture_output=True, text=True, timeout=4 * nodes.TIMEOUT, **options)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        return done.stdout


class Programs(ProgramTest):
    def test_the_examples_of_the_manual_run(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = nodes.SecureCluster(self, 1)
        (folder / "tls").mkdir()
        for name in ("authority.crt", "billing-1.crt", "billing-1.key"):
            shutil.copy(cluster.folder / name, folder / "tls" / name.replace("-1", ""))
        shutil.copy(ROOT / "build/java/lockd-client.jar", folder)
        program, *fragments = re.findall(r"```java\n(.*?)```", MANUAL + (ROOT / "docs/migrating.md").read_text(), re.DOTALL)
        fragments = [each for each in fragments if "Report" not in each]  # schedulers_test.py runs those.
        (folder / "Invoices.java").write_text(program)
        [with_pool] = [fragment for fragment in fragments if "pool" in fragment]
        [downgrade] = [fragment for fragment in fragments if "readLock" in fragment]
        lost = LOST % downgrade.replace("readLock().lock();", "readLock().lock();" + LOSS)
        (folder / "Examples.java").write_text(EXAMPLES % ("".join(
            f'{{\n{fragment}}}\nSystem.out.println("----");\n' for fragment in fragments) + REJECTED % with_pool + lost))

        self.run_program("javac", *(f"-J{flag}" for flag in SHORT), "-Xlint:all", "-Werror", "-cp", "lockd-client.jar",
                         "Invoices.java", "Examples.java", cwd=folder)
        java = ["java", *SHORT, "-cp", ".:lockd-client.jar"]
        environment = {**os.environ, "LOCKD_ENDPOINTS": cluster.endpoints[0], **cluster.identity("admin")}
        self.assertRegex(self.run_program(*java, "Invoices", cwd=folder, env=environment), r"^locked with token \d{15,}\n$")
        outputs = self.run_program(*java, "Examples", cwd=folder, env=environment).split("----\n")[:-1]
        self.assertEqual(["wrote with token" in output for output in outputs], [True] * len(fragments))
        self.assertIn("the leader is 10.0.0.1:8080", "".join(outputs))

    def test_the_benchmark_reports_a_rate(self):
        cluster = nodes.Cluster(self, 1)
        for api in ("async", "threads"):
            result = json.loads(self.run_program("java", *SHORT, "-cp", ROOT / "build/java/tools.jar", "JavaBenchmark",
                                                 "--endpoints", cluster.endpoints[0], "--in-flight=4", "--seconds=0.5",
                                                 "--warm-up=0", "--api", api))
            self.assertEqual(result["in_flight"], 4)
            self.assertAlmostEqual(result["cycles_per_s"] * result["seconds"], result["cycles"],
                                   delta=1 + result["cycles"] / 100)


class NewestJdk(ProgramTest):
    """The job `java` installs it."""

    def test_the_example_of_the_readme_prints_no_warning(self):
        program = Path(self.enterContext(tempfile.TemporaryDirectory())) / "Invoices.java"
        program.write_text(re.search(r"(?s)```java\n(.*?)```", (ROOT / "client/java/README.md").read_text())[1])
        cluster = nodes.SecureCluster(self, 1)
        environment = {**os.environ, "LOCKD_ENDPOINTS": cluster.endpoints[0], **cluster.identity("admin")}
        java = [ROOT / "build/newest-jdk/bin/java", *SHORT, "-cp", ROOT / "build/java/lockd-client.jar"]
        for flags in ([], ["--sun-misc-unsafe-memory-access=deny"]):
            with self.subTest(flags):
                self.assertIn("locked with token", self.run_program(*java, *flags, program, env=environment))


class Packages(ProgramTest):
    def test_a_copy_of_the_folder_builds_a_jar_for_a_linked_runtime(self):
        folder = self.new_project()
        self.run_program("vendor/build.sh", cwd=folder)
        jar = "vendor/build/java/lockd-client.jar"
        self.run_program("javac", "-cp", jar, "-d", ".", "src/main/java/Invoices.java", cwd=folder)
        (folder / "lib").mkdir()
        shutil.copy(folder / jar, folder / "lib")
        self.run_program("jar", "--create", "--file=lib/invoices.jar", "Invoices.class", cwd=folder)
        link, run = re.search(r"(?s)```sh\n(jlink .*?)```", MANUAL)[1].splitlines()
        self.run_program("sh", "-c", link, cwd=folder)
        self.assert_locks(folder, *shlex.split(run))

    def test_maven_installs_the_client_for_another_project(self):
        folder = self.new_project()
        shutil.copytree("/usr/share/maven-repo", folder / "repository", copy_function=os.symlink)
        maven = ["mvn", "--offline", "--quiet", "--batch-mode", f"-Dmaven.repo.local={folder}/repository",
                 "-Dprotobuf.version=3.21.12", "-Dsurefire.version=2.22.3", "-DskipTests"]
        pom = (folder / "vendor/pom.xml").read_text().replace("lockd-client", "app")
        dependency = re.search(r"(?s)```xml\n(.*?)```", MANUAL)[1]
        (folder / "pom.xml").write_text(re.sub(r"(?s)<dependency>.*</dependency>", dependency, pom))
        for goal in (["-f", "vendor", "install"], ["compile"]):
            subprocess.run(maven + goal, cwd=folder, env={**os.environ, "MAVEN_OPTS": " ".join(SHORT)}, check=True)
        [jar] = folder.glob("repository/lockd/lockd-client/*/*.jar")
        self.assertIn("META-INF/LICENSE", self.run_program("jar", "--list", "--file", jar))
        self.assert_locks(folder, "java", *SHORT, "-cp", f"target/classes:{jar}", "Invoices")

    def new_project(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "client/java", folder / "vendor", ignore=shutil.ignore_patterns("target"))
        (folder / "src/main/java").mkdir(parents=True)
        (folder / "src/main/java/Invoices.java").write_text(re.search(r"(?s)```java\n(.*?)```", MANUAL)[1])
        return folder

    def assert_locks(self, folder, *command):
        cluster = nodes.SecureCluster(self, 1)
        environment = {**os.environ, "LOCKD_ENDPOINTS": cluster.endpoints[0], **cluster.identity("admin")}
        self.assertIn("locked with token", self.run_program(*command, cwd=folder, env=environment))


if __name__ == "__main__":
    unittest.main()

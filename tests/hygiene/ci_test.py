#!/usr/bin/env python3
""".ci/run and tools/test on a tiny project: no kind of failure ends in a green run."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(tiny NONE)
enable_testing()
include(tools/cmake/LockdChosen.cmake)
include(tools/cmake/LockdScriptTests.cmake)
add_custom_target(fast_tests)
lockd_script_test(plain unit true)
"""
SKIPS = """import unittest
class Cases(unittest.TestCase):
    def test_skipped(self): self.skipTest("no tool")
    def test_other(self): assert %s
unittest.main()
"""


def workflow(name):
    return yaml.safe_load((ROOT / f".github/workflows/{name}.yml").read_text())["jobs"]


def listed(*group):
    return set(subprocess.check_output([ROOT / ".ci/run", "--list", *group], text=True).split())


def steps_of(jobs):
    parts = dict(re.findall(r"\[(\w+)\]='([^']*)'", (ROOT / ".ci/jobs.sh").read_text()))
    return {step for job in jobs for step in parts.get(job, job).split()}


class Ci(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in (".ci/run", "tools/lib.sh", "tools/test", "tools/cmake/LockdChosen.cmake",
                     "tools/cmake/LockdScriptTests.cmake", "CMakePresets.json"):
            self.write(name, (ROOT / name).read_text())
        self.write("tools/install_packages", "#!/bin/sh\n")
        self.write(".ci/stages.sh", "stages=(test again); stage_test() { counted tools/test; }; stage_again() { tests release; }")
        self.write(".ci/jobs.sh", "job_default() { counted .ci/run; }")

    def write(self, name, text):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def expect(self, command, status, last_line):
        done = subprocess.run(command.split(), cwd=self.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=os.environ | {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "FAILED_TESTS_LOG": os.devnull,
                                                "LOCKD_SEARCH_MINUTES": ""})
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (status, last_line), done.stdout)
        return done.stdout

    def test_a_removed_tool_is_skipped_by_tools_test_and_fails_in_ci(self):
        self.write("CMakeLists.txt", PROJECT + "lockd_script_test(special unit rare-tool NEEDS sh rare-tool)")
        self.write("bin/rare-tool", "#!/bin/sh\n")
        self.expect(".ci/run", 0, "4 passed, 0 failed")
        shutil.rmtree(self.folder / "bin")
        self.assertIn("special: skipped, needs: rare-tool\n", self.expect("tools/test", 0, "1 passed, 0 failed, 1 skipped"))
        self.expect(".ci/run", 1, "2 passed, 2 failed")
        self.expect(".ci/run --full", 1, "2 passed, 2 failed")

    def test_a_skipped_python_case_is_counted_and_hides_no_failure(self):
        self.write("CMakeLists.txt", PROJECT + "lockd_script_test(cases unit python3 ../../cases.py)")
        self.write("cases.py", SKIPS % True)
        self.expect("tools/test", 0, "1 passed, 0 failed, 1 skipped")
        self.write("cases.py", SKIPS % False)
        self.expect("tools/test", 1, "1 passed, 1 failed")

    def test_a_test_that_cannot_start_fails(self):
        self.write("CMakeLists.txt", PROJECT + "lockd_script_test(broken unit no-such-program)")
        self.expect("tools/test", 1, "1 passed, 1 failed")

    def test_the_output_ends_with_the_failed_tests_of_every_stage(self):
        self.write("CMakeLists.txt", PROJECT + "lockd_script_test(broken unit cat no-such-file)")
        end = self.expect(".ci/run", 1, "2 passed, 2 failed").split("==== again FAILED")[1]
        self.assertEqual(len(re.findall(r"---- broken\n.*no-such-file", end)), 2, end)

    def test_a_job_stops_at_its_first_error_and_the_others_still_report(self):
        self.write(".ci/jobs.sh", """release_jobs=(error both); packaging_jobs=(liar empty good); parts=([both]="exits silent")
            job_default() { :; }
            job_error() { false; true; }
            job_exits() { exit 3; }
            job_silent() { counted true; }
            job_liar() { counted sh -c 'echo 5 passed, 0 failed; exit 1'; }
            job_empty() { tests release; }
            job_good() { true; }""")
        output = self.expect(".ci/run --full", 1, "7 passed, 5 failed")
        self.assertEqual(re.findall(r"FAILED  (\w+)", output), ["error", "exits", "silent", "liar", "empty"])
        self.expect(".ci/run --full good", 0, "1 passed, 0 failed")
        self.expect(".ci/run --full both exits", 1, "0 passed, 2 failed")
        self.expect(".ci/run --release", 1, "0 passed, 3 failed")
        self.expect(".ci/run --packaging", 1, "6 passed, 2 failed")
        self.expect(".ci/run --full good nothing", 2, "Their parts are: exits silent")

    def test_stages_run_side_by_side_and_each_failure_counts(self):
        self.write(".ci/stages.sh", """stages=(first reads bad writes killed last)
            after=([bad]=first [last]='reads killed')
            stage_first() { mkfifo pipe; }
            stage_reads() { timeout 60 cat pipe; sleep 1; touch read; }
            stage_bad() { echo a finding; false; true; }
            stage_writes() { echo a line | timeout 60 tee pipe; }
            stage_killed() { kill -9 0; }
            stage_last() { test -e read; }""")
        output = self.expect(".ci/run", 1, "4 passed, 2 failed")
        self.assertEqual(re.findall(r"FAILED  (\w+)", output), ["bad", "killed"])
        self.assertIn("==== bad\na finding\n", output)
        self.assertIn("a finding", self.expect(".ci/run bad", 1, "0 passed, 1 failed"))

    def test_a_signal_ends_the_programs_of_all_stages(self):
        self.write(".ci/stages.sh", """stages=(first one two); after=([two]=first)
            stage_first() { :; }; stage_one() { sh -c 'echo up; exec sleep 600' >pipe; }; stage_two() { stage_one; }""")
        os.mkfifo(self.folder / "pipe")
        with subprocess.Popen([".ci/run"], cwd=self.folder, stdout=subprocess.DEVNULL) as run, open(self.folder / "pipe") as pipe:
            self.assertEqual([pipe.readline(), pipe.readline()], ["up\n", "up\n"])
            run.terminate()
            self.assertEqual(pipe.read(), "")

    def test_a_search_takes_fresh_seeds_until_its_time_is_up_or_it_fails(self):
        self.write(".ci/jobs.sh", (ROOT / ".ci/jobs.sh").read_text() + """
            seed_offsets=900000000
            round() { echo "seed $1"; SECONDS=$((SECONDS + 500)); }; job_rounds() { search round; }
            bad_round() { echo "seed $1"; false; true; }; job_bad() { search bad_round; }""")
        seeds = re.findall(r"seed (\d+)", self.expect(".ci/run --full rounds bad", 1, "1 passed, 1 failed"))
        self.assertEqual((len(seeds), len(set(seeds))), (4, 4))

    def test_every_real_job_and_stage_is_listed(self):
        self.assertCountEqual(steps_of(listed()), re.findall(r"(?m)^job_(\w+)\(\)", (ROOT / ".ci/jobs.sh").read_text()))
        stages = (ROOT / ".ci/stages.sh").read_text()
        self.assertCountEqual(re.search(r"stages=\(([^)]*)", stages)[1].split(), re.findall(r"(?m)^stage_(\w+)\(\)", stages))

    def test_the_table_of_changes_has_real_paths_and_leads_to_every_job(self):
        table = (ROOT / "CONTRIBUTING.md").read_text().partition("### Which jobs to run")[2].partition("\n#")[0]
        paths, jobs = (re.findall("`([^`]+)`", "".join(column)) for column in zip(*re.findall(r"(?m)^\|(.*)\|(.*)\|", table)))
        self.assertEqual([path for path in paths if not (ROOT / path).exists()], [])
        self.assertEqual(steps_of(jobs), steps_of(listed()) - {"default"})

    def test_the_workflows_give_every_job_micromamba_and_a_compiler_cache(self):
        ci, release = workflow("ci")["run"], workflow("release")["build"]
        self.assertEqual(release["container"], ci["container"])
        self.assertLessEqual(release["env"].items(), ci["env"].items())
        for job, caches in ((ci, ["restore", "save"]), (release, ["restore"])):
            self.assertEqual([step for step in job["steps"] if "if" in step and "cache/save" not in step["uses"]], [])
            steps = {step["uses"].split("@")[0]: step for step in job["steps"] if "uses" in step}
            self.assertIn("mamba-org/setup-micromamba", steps)
            for action in caches:
                self.assertEqual(steps[f"actions/cache/{action}"]["with"]["path"], job["env"]["CCACHE_DIR"])

    def test_upgrades_start_from_the_last_release_and_have_its_history(self):
        [commit] = re.findall(r"(?m)^previous_release=(\w+)$", (ROOT / ".ci/jobs.sh").read_text())
        released = subprocess.check_output(["git", "show", f"{commit}:CMakeLists.txt"], cwd=ROOT, text=True)
        versions = re.findall(r"(?m)^## (\S+)", (ROOT / "CHANGELOG.md").read_text())
        self.assertEqual(re.search(r"project\(lockd VERSION (\S+)", released)[1], versions[1])
        [checkout] = (step for step in workflow("ci")["run"]["steps"] if step.get("uses", "").startswith("actions/checkout"))
        self.assertEqual(checkout["with"]["fetch-depth"], 0)

    def test_a_release_refuses_a_tag_that_is_not_the_version(self):
        [check] = [step["run"] for step in workflow("release")["build"]["steps"] if step.get("name") == "Check the tag"]
        version = re.search(r"project\(lockd VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        for tag, status in ((f"v{version}", 0), (f"v{version}1", 1), (f"v{version}-rc1", 1), ("v0.0.1", 1), ("v*", 1)):
            done = subprocess.run(["bash", "-ec", check], cwd=ROOT, env=os.environ | {"GITHUB_REF_NAME": tag}, capture_output=True)
            self.assertEqual(done.returncode, status, tag)

    def test_a_release_is_published_only_after_its_tests_and_its_build(self):
        jobs = workflow("release")
        self.assertCountEqual(jobs["publish"]["needs"], ["test", "build"])
        self.assertEqual(jobs["test"]["uses"], "./.github/workflows/ci.yml")
        for job in workflow("ci").values():  # GitHub refuses a called workflow that asks for more than its caller has.
            self.assertLessEqual(job.get("permissions", {}).items(), jobs["test"]["permissions"].items())

    def test_the_jobs_of_a_release_build_every_part(self):
        refusal = subprocess.run([ROOT / "tools/release", "nothing"], text=True, capture_output=True)
        self.assertEqual(refusal.returncode, 2)
        [jobs] = re.findall(r"\.ci/run --full ([\w ]+)", str(workflow("release")["build"]))
        bodies = subprocess.check_output(["bash", "-c", 'declare -A parts; source .ci/jobs.sh; declare -f "${@/#/job_}"', "-", *jobs.split()],
                                         cwd=ROOT, text=True)
        self.assertCountEqual(" ".join(re.findall(r"tools/release ([\w ]+)", bodies)).split(),
                              refusal.stderr.partition("the parts are:")[2].split())


class Selection(unittest.TestCase):
    others = listed() - {"default"}
    every_push = {"default", "asan_tests"}

    def select(self, event, weekly="false", commit="new", ref="branch", changed=""):
        """The weekly run has passed for the commit `old`, and a nightly run for `new` too. GitHub fails for any other."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "gh").write_text("""#!/bin/sh
            case $* in *'success --commit old '*) echo CI; echo Weekly ;; *'--commit new '*) echo CI ;; *) exit 1 ;; esac""")
        (folder / "git").write_text("#!/bin/sh\n" + ("exit 128" if changed is None else f"printf '{changed}'"))
        for program in folder.iterdir():
            program.chmod(0o755)
        env = {"PATH": f"{folder}:{os.environ['PATH']}", "GITHUB_EVENT_NAME": event, "GITHUB_SHA": commit, "IS_WEEKLY": weekly,
               "GITHUB_REF_TYPE": ref, "BASE": "before"}
        return set(subprocess.check_output([ROOT / ".github/select_jobs"], env=env, text=True).split())

    def test_a_change_runs_the_default_job_asan_and_the_packaging_of_its_files(self):
        for event in ("push", "pull_request"):
            self.assertEqual(self.select(event), self.every_push)
            self.assertEqual(self.select(event, changed="consensus/raft/raft.cc\nREADME.md\n"), self.every_push)
            self.assertEqual(self.select(event, changed="server/http/page/a deleted file\n.github/select_jobs\n"),
                             self.every_push | {"browser", "workflow"})
        self.assertEqual(self.select("push", changed=None), self.every_push | listed("--packaging"))

    def test_a_tag_runs_the_release_check_and_the_packaging(self):
        self.assertEqual(self.select("push", ref="tag"), {"default"} | listed("--release") | listed("--packaging"))

    def test_a_manual_start_runs_the_others(self):
        self.assertEqual(self.select("workflow_dispatch", commit="old"), self.others)

    def test_a_night_runs_the_searches(self):
        for commit in ("old", "new"):
            self.assertEqual(self.select("schedule", commit=commit), {"seeds", "fuzz", "random_faults"})
        self.assertLessEqual(self.select("schedule") | self.every_push, steps_of(listed()))

    def test_a_week_adds_the_others_only_after_a_change(self):
        self.assertEqual(self.select("schedule", "true", "new"), self.others)
        self.assertEqual(self.select("schedule", "true", "old"), self.select("schedule"))
        self.assertRaises(subprocess.CalledProcessError, self.select, "schedule", "true", "unknown")

    def test_the_workflow_recognises_its_weekly_schedule(self):
        text = (ROOT / ".github/workflows/ci.yml").read_text()
        [weekly] = re.findall(r'cron: "(.* \d)"', text)
        self.assertIn(f"run-name: ${{{{ github.event.schedule == '{weekly}' && 'Weekly' ", text)
        self.assertIn(f"IS_WEEKLY: ${{{{ github.event.schedule == '{weekly}' }}}}", text)


unittest.main()

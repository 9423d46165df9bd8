"""Uses the web UI of real nodes in Chromium. If SCREENSHOTS names a folder, saves pictures there."""
import concurrent.futures
import json
import os
import re
import subprocess
import threading
import time
import unittest
import urllib.parse

import lockd
from browser import Browser, Proxy
from lockctl_runs import HOLD, STEADY, Run
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, TidyClient, eventually

MARKUP = '<script>document.title="x"</script><img src=x onerror=alert(1)>'
# Each name, and how the page shows it.
NAMES = {"späte": "späte", "cpu 100%": "cpu 100%", "..": "..", "a#b?c&d=e+f": "a#b?c&d=e+f", MARKUP: MARKUP, "/rooted": "/rooted",
         "C:\\temp": "C:\\temp", "\\x41": "\\x5cx41", b"bad\xff\x00": "bad\\xff\\x00", "a\u202egpj.exe": "a\\xe2\\x80\\xaegpj.exe"}
# Returns the words of up to 20 letters that are broken across lines.
BROKEN_WORDS = """(() => {
  const broken = [], range = document.createRange(), texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    for (const word of texts.currentNode.data.matchAll(/\\b\\w{2,20}\\b/g)) {
      range.setStart(texts.currentNode, word.index);
      range.setEnd(texts.currentNode, word.index + word[0].length);
      if (new Set([...range.getClientRects()].map((box) => box.top)).size > 1) broken.push(word[0]);
    }
  }
  return broken;
})()"""

OWNER = unittest.TestCase()  # of everything that the tests share


def client_of(test, cluster, owner):
    return test.enterContext(TidyClient(cluster.endpoints, owner=owner, ttl=10 * TIMEOUT, timeout=TIMEOUT))


def setUpModule():
    global browser
    unittest.addModuleCleanup(OWNER.doCleanups)
    browser = Browser(OWNER)


class PageTest(unittest.TestCase):
    def setUp(self):
        browser.open("about:blank")
        browser.emulate(1200, 800)
        browser.errors.clear()
        browser.urls.clear()
        self.addCleanup(lambda: self.assertEqual(browser.errors, []))

    def find(self, text):
        browser.press("/")
        browser.call("Input.insertText", text=text)
        browser.press("Enter")

    def filter(self, text: str) -> None:
        browser.evaluate("document.querySelector('#view [type=search]').focus()")
        browser.call("Input.insertText", text=text)
        browser.press("Enter")

    def picture(self, name):
        if folder := os.environ.get("SCREENSHOTS"):
            os.makedirs(folder, exist_ok=True)
            browser.screenshot(f"{folder}/{name}.png")


class AbsentWaiterTest(PageTest):
    def test_a_killed_waiter_is_shown_as_absent(self):
        cluster = Cluster(self, 1)
        with client_of(self, cluster, "holder").lock("a"):
            words = ["lock", "a", "--ttl=10m", "--grace=0", "--endpoints", cluster.endpoints[0], "--", "true"]
            with subprocess.Popen([BIN / "lockctl", *words]) as waiter:
                eventually(lambda: cluster.waiters("a") == 1)
                waiter.kill()
            browser.open(f"http://{cluster.sites[0]}/#a")
            browser.wait_for("absent; it is passed over", "td")
        browser.wait_for("its waiters are absent")
        self.picture("absent")
        browser.open("about:blank")


class OldDataTest(PageTest):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(self, 1)
        self.cluster.ask("acquire", "a", "--ttl=10m", "--lease-file=lease")
        self.proxy = Proxy(self, self.cluster.sites[0])

    def open_lock(self) -> None:
        browser.open(self.proxy.url + "#/lock?name=a")
        browser.wait_for("has held this lock")
        browser.wait_for("Healthy", "#cluster")

    def hang(self, part: str) -> threading.Event:
        """Returns once a request with `part` in its path hangs. Setting the result lets all requests pass."""
        has_begun, may_pass = threading.Event(), threading.Event()
        self.addCleanup(may_pass.set)

        def before(path: str) -> None:
            if part in path:
                has_begun.set()
                may_pass.wait()

        self.proxy.before = before
        # The browser sends requests only while the test talks to it.
        self.assertTrue(eventually(lambda: browser.texts("body") and has_begun.is_set()))
        return may_pass

    def test_the_health_is_polled_while_a_slow_view_waits_for_its_refresh(self) -> None:
        self.proxy.before = lambda path: "/data/lock" in path and time.sleep(3)
        self.open_lock()
        browser.urls.clear()
        self.assertTrue(eventually(lambda: browser.texts("body") and len(browser.urls) >= 2))
        self.assertEqual(browser.urls[:2], [self.proxy.url + "overview"] * 2)
        browser.wait_for("s old", "#age")
        self.cluster.kill(0)
        browser.wait_for("Unknown", "#cluster")
        browser.wait_for("The data below is stale", ".stale #failure")

    def test_a_view_that_hangs_shows_its_age_and_does_not_hide_an_outage(self) -> None:
        self.open_lock()
        may_pass = self.hang("/data/lock")
        browser.wait_for("s old", ".stale #age")
        self.picture("overdue")
        self.proxy.refusal = 502
        browser.wait_for("Unknown", "#cluster")
        self.proxy.refusal = None
        may_pass.set()
        browser.wait_for("Healthy", "body:not(.stale)")

    def test_a_paused_view_shows_its_age_below_the_current_health(self) -> None:
        self.open_lock()
        browser.click("Pause")
        browser.wait_for("s old", "#age")
        self.cluster.kill(0)
        browser.wait_for("Unknown", "#cluster")

    def test_the_health_is_still_polled_after_a_view_was_refused(self) -> None:
        browser.open(self.proxy.url + "#/lock")
        browser.wait_for("HTTP 400", "#failure")
        self.cluster.kill(0)
        browser.wait_for("Unknown", "#cluster")
        self.assertEqual(sum("/data/lock" in url for url in browser.urls), 1)

    def test_a_tab_that_was_hidden_does_not_return_with_its_old_health(self) -> None:
        self.open_lock()
        # In one step, so that no reply arrives in between: an hour passes, and the tab becomes visible.
        shown = browser.evaluate("""{
          const now = Date.now;
          Date.now = () => now() + 3600000;
          document.dispatchEvent(new Event("visibilitychange"));
          document.querySelector(".strip").textContent;
        }""")
        self.assertRegex(shown, r"(?s)Unknown.*Data is 1 h")
        browser.wait_for("Healthy", "body:has(#age:empty)")


class FocusTest(PageTest):
    CONTENDED = ".pair .card:first-child"

    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(self, 1)
        for name in "abc":
            self.cluster.ask("acquire", name, "--ttl=10m", f"--owner=holder-{name}", f"--lease-file={name}")

    def queue_up(self, name: str, count: int = 1) -> None:
        wanted = self.cluster.waiters(name) + count
        for _ in range(count):
            Run(self, self.cluster, "lock", name, *STEADY, f"--owner=waiter-{name}", "--", "cat")
        self.assertTrue(eventually(lambda: self.cluster.waiters(name) == wanted))

    def focus(self, label: str) -> None:
        browser.wait_for(label, f"{self.CONTENDED} a")
        browser.evaluate(f"[...document.querySelectorAll('{self.CONTENDED} a')].find((it) => it.innerText === '{label}').focus()")

    def await_order(self, names: str) -> None:
        self.assertTrue(eventually(lambda: browser.texts(f"{self.CONTENDED} td.main") == list(names)), browser.texts("body"))

    def test_the_focus_stays_on_its_lock_when_the_order_changes(self) -> None:
        self.queue_up("a", 2)
        self.queue_up("b")
        browser.open(f"http://{self.cluster.sites[0]}/")
        self.await_order("ab")
        self.focus("b")
        for name, count, order in (("b", 2, "ba"), ("c", 4, "cba"), ("a", 3, "acb")):
            self.queue_up(name, count)
            self.await_order(order)
            self.assertEqual(browser.texts(":focus"), ["b"])
        browser.press("Enter")
        browser.wait_for("holder-b has held this lock")

    def test_the_focus_does_not_pass_to_the_link_that_replaces_its_own(self) -> None:
        self.queue_up("a", 2)
        browser.open(f"http://{self.cluster.sites[0]}/")
        self.focus("holder-a")
        self.cluster.ask("release", "--lease-file=a")
        browser.wait_for("waiter-a", self.CONTENDED)
        self.assertEqual(browser.texts("a:focus"), [])


class LargeNodeTest(PageTest):
    @classmethod
    def setUpClass(cls):
        threads = OWNER.enterContext(concurrent.futures.ThreadPoolExecutor(8))
        cls.cluster = cluster = Cluster(OWNER, 1)
        cls.url = f"http://{cluster.sites[0]}/"
        bulk, holder = client_of(OWNER, cluster, "bulk"), client_of(OWNER, cluster, "höst-1")
        cls.locks = [bulk.lock([f"jobs/{i:06}" for i in range(first, first + 125)]) for first in range(0, 100_000, 125)]
        cls.locks += [holder.lock(name) for name in [*NAMES, "w" * 1024, *(f"shop/item-{i:03}" for i in range(240))]]
        holder.lock("billing/invoices").release()
        cls.locks += [holder.lock("billing/invoices", shared=True, value="März <b>"), holder.lock("pool", permits=2, of=3)]
        holder.lock("nightly", at_least=3000).release()
        for position, (owner, shared) in enumerate((("writer", False), ("reader", True)), 1):
            threads.submit(client_of(OWNER, cluster, owner).lock, "billing/invoices", shared=shared)
            OWNER.assertTrue(eventually(lambda: cluster.waiters("billing/invoices") == position))

    def test_the_overview_has_filled_charts_and_the_one_contended_lock(self):
        self.assertTrue(eventually(lambda: self.cluster.get(0, "/data/charts")[1].count("timestamp") > 1))
        browser.open(self.url)
        browser.wait_for("billing/invoices höst-1 2", "tr")
        self.assertEqual(browser.evaluate("document.querySelectorAll('.plot:has(.line)').length"), 4)
        browser.wait_for("Healthy", "#cluster")
        self.assertEqual([url for url in browser.urls if not url.startswith(self.url)], [])
        self.picture("overview")

    def test_a_prefix_opens_its_folder_and_pages_through_it(self):
        browser.open(self.url + "#/locks")
        browser.wait_for("jobs/ 100,000 locks", "tr")
        self.find("shop/")
        names = []
        for first in range(0, 240, 50):
            if first:
                browser.click("Next")
            browser.wait_for(f"item-{first:03}", "td")
            names += browser.texts("td.main")
        self.assertEqual(names, [f"item-{i:03}" for i in range(240)])
        browser.wait_for("240 locks", ".heading")
        self.assertEqual(browser.texts(".pager a"), ["First", "Previous"])
        browser.click("Previous")
        browser.wait_for("item-150", "td")
        self.picture("folder")

    def test_a_search_covers_all_locks(self):
        browser.open(self.url + "#/sessions")
        browser.wait_for("4 sessions")
        self.find("S/09999")
        browser.wait_for("10 locks containing")
        self.assertEqual(browser.texts("td.main"), [f"jobs/09999{i}" for i in range(10)])

    def test_a_lock_shows_who_blocks_whom(self):
        browser.open(self.url + "#billing%2Finvoices")
        browser.wait_for("höst-1 has held this lock for")
        for text in ("März <b>", "höst-1, which has it in shared mode", "writer, ahead at position 1"):
            browser.wait_for(text, "td")
        self.assertEqual(browser.texts("[data-label=Outcome]"), ["waiting", "waiting", "holding", "released"])
        self.picture("lock")
        browser.click("writer")
        browser.wait_for("billing/invoices waiting höst-1", "tr")
        self.picture("session")
        for name, text in (("pool", "2 of 3 permits in use"), ("nightly", "blocks the name for another")):
            self.find(name)
            browser.wait_for(text)

    def test_times_of_day_are_visible_without_a_mouse(self) -> None:
        for fragment, selectors in (("billing/invoices", ["[data-label=Since]", "[data-label=Granted]", "[data-label=Ended]", ".axis"]),
                                    ("/", ["[data-label='Held for']", ".plot + .axis"])):
            browser.open(f"{self.url}#{fragment}")
            for selector in selectors:
                self.assertTrue(eventually(lambda: re.search(r"\d:\d\d:\d\d", " ".join(browser.texts(selector)))), selector)

    def test_back_and_forward_return_to_the_scroll_position(self) -> None:
        browser.emulate(1200, 300)
        browser.open(self.url + "#/locks?prefix=shop/")
        browser.wait_for("item-040", "td")
        browser.evaluate("scrollTo(0, 1200)")
        browser.click("item-040")
        browser.wait_for("has held this lock")
        self.assertEqual(browser.evaluate("scrollY"), 0)
        browser.evaluate("scrollTo(0, 100)")
        for step, text, position in (("back", "item-041", 1200), ("forward", "has held this lock", 100)):
            browser.evaluate(f"history.{step}()")
            browser.wait_for(text)
            self.assertEqual(browser.evaluate("scrollY"), position)

    def test_spaces_around_a_search_are_ignored(self) -> None:
        browser.open(self.url + "#/sessions")
        browser.wait_for("4 sessions")
        self.filter(" writer ")
        browser.wait_for("1 session matching")
        for text, result in ((" pool", "permits in use"), ("\u00a0shop/ ", "240 locks")):
            self.find(text)
            browser.wait_for(result)
        self.filter(" item-23")
        browser.wait_for("10 locks containing")

    def test_a_hold_older_than_the_history_is_in_the_timeline(self):
        browser.open(self.url + "#jobs/000000")
        browser.wait_for("holding", "[data-label=Outcome]")

    def test_names_stay_text(self):
        browser.open(self.url + "#cpu 100%")
        browser.wait_for("cpu 100%", "h1")
        for text in NAMES.values():
            self.find(text)
            browser.wait_for(f"{text} held höst-1 has held", ".heading")
            self.assertEqual(browser.texts("h1"), [text])
            self.assertEqual(browser.texts("#view img, #view script"), [])
        browser.open(self.url + "#/locks")
        browser.wait_for("späte", "td")
        browser.click("..")
        browser.wait_for(".. held", ".heading")

    def test_a_phone_breaks_no_word_and_needs_no_sideways_scrolling(self):
        browser.emulate(360, 740, "dark")
        for name, fragment, text in (("overview", "/", "Most contended"), ("locks", "/locks", "späte"),
                                     ("sessions", "/sessions", "4 sessions"), ("lock", "billing/invoices", "Blocked by"),
                                     ("long", "w" * 1024, "has held")):
            browser.open(f"{self.url}#{urllib.parse.quote(fragment)}")
            browser.wait_for(text)
            self.picture(f"phone-{name}")
            self.assertEqual(browser.evaluate(BROKEN_WORDS), [], name)
            self.assertEqual(browser.evaluate("[...document.querySelectorAll('html, .card')]"
                                              ".filter((it) => it.scrollWidth > Math.min(360, it.clientWidth)).length"), 0, name)
        self.assertEqual(browser.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(15, 20, 28)")

    def test_the_keyboard_reaches_a_lock_and_keeps_its_focus_across_refreshes(self):
        browser.open(self.url + "#/sessions")
        browser.wait_for("4 sessions")
        self.find("billing/")
        browser.wait_for("billing/", "h1:focus")
        for _ in range(3):  # the filter, its button, and the first lock
            browser.press("Tab")
        self.assertEqual(browser.texts(":focus"), ["invoices"])
        before = browser.texts("tbody")
        self.assertTrue(eventually(lambda: browser.texts("tbody") != before))
        browser.press("Enter")
        browser.wait_for("billing/invoices", "h1:focus")

    def test_it_works_behind_a_path_prefix_and_reports_refusals(self):
        proxy = Proxy(self, self.cluster.sites[0])
        browser.open(proxy.url + "#pool")
        browser.wait_for("permits in use")
        for proxy.refusal, text in ((429, "Too many requests"), (503, "cannot serve")):
            browser.wait_for(text, "#failure")
            browser.wait_for("The data below is stale")
        proxy.refusal = None
        browser.wait_for("permits in use", "body:not(.stale)")


class ClusterTest(PageTest):
    def test_a_follower_shows_dead_nodes_and_marks_stale_data(self):
        cluster = Cluster(self, 3, "--election-timeout-min=2s", "--election-timeout-max=3s")
        leader = cluster.leader()
        shown, other = (node for node in range(3) if node != leader)
        browser.open(f"http://{cluster.sites[shown]}/")
        browser.wait_for("Healthy", "#cluster")
        browser.wait_for("Only the leader measures this")
        cluster.nodes[other].kill()
        browser.wait_for(f"node {other + 1} down", "#cluster")
        browser.wait_for("Degraded", "#cluster")
        browser.wait_for("2 of 3", "dd")
        self.picture("degraded")
        cluster.nodes[leader].kill()
        browser.wait_for("Unavailable", "#cluster")
        browser.wait_for("This data may be out of date")
        cluster.nodes[shown].kill()
        browser.wait_for("The node does not respond. The data below is stale", "#failure")
        self.assertNotIn("Healthy", browser.texts("#cluster")[0])
        self.picture("gone")

    def test_the_overview_shows_the_longest_holds_and_when_a_lock_was_lost(self):
        cluster = Cluster(self, 1)
        for name in ("jobs/backup", "jobs/report", "billing/42"):
            cluster.ask("acquire", name, "--ttl=10m", "--lease-file", name.replace("/", "-"))
        cluster.ask("unlock", "jobs/report", "--now")
        browser.open(f"http://{cluster.sites[0]}/")
        longest = "tr:has([data-label='Held for']) td.main"
        browser.wait_for("billing/42", longest)
        self.assertEqual(browser.texts(longest), ["jobs/backup", "billing/42"])
        self.assertRegex(browser.texts("[data-label=When]")[0], r"\d:\d\d.*\([\d.]+ (ms|s|min.*) ago\)")
        self.picture("holds")

    def test_a_wait_through_an_outage_has_one_length(self) -> None:
        cluster = Cluster(self, 1)
        cluster.ask("acquire", "a", "--ttl=10m", "--lease-file=lease")
        Run(self, cluster, "lock", "a", *STEADY, "--", "true")
        self.assertTrue(eventually(lambda: cluster.waiters("a") == 1))
        cluster.kill(0)
        time.sleep(5)  # which cluster time does not count
        cluster.start(0)
        cluster.leader()
        browser.open(f"http://{cluster.sites[0]}/#a")
        browser.wait_for("waiting", "[data-label=Outcome]")
        lengths = "[data-label='Waiting for'], tr:has([data-label=Outcome] .warn) [data-label=Waited]"
        in_queue, in_timeline = browser.texts(lengths)
        self.assertEqual(in_queue, in_timeline)
        self.assertNotRegex(in_queue, r"^[0-4](\.\d)? s|ms|at least")
        client = client_of(self, cluster, "impatient")

        def fills_the_timeline() -> bool:
            self.assertRaises(lockd.TimedOut, client.lock, "a", wait=0.02)
            return not json.loads(cluster.get(0, "/data/lock?name=a")[1])["timeline"]["is_complete"]

        # One more request pushes out the first event.
        self.assertTrue(eventually(fills_the_timeline) and fills_the_timeline())
        browser.wait_for("at least", "[data-label='Waiting for']")

    def test_a_revocation_is_shown_as_unconfirmed(self) -> None:
        cluster = Cluster(self, 1)
        cluster.ask("acquire", "a", "--ttl=10m", "--owner=deploy", "--lease-file=lease")
        cluster.ask("unlock", "a")
        browser.open(f"http://{cluster.sites[0]}/#a")
        browser.wait_for("An operator has revoked the hold of deploy, which has not confirmed")
        browser.wait_for("revoked ends when its holder confirms, or in", "[data-label=Ends]")
        self.picture("revoked")

    def test_the_summary_of_a_lock_allows_for_delayed_and_unlisted_holds(self):
        cluster = Cluster(self, 1)
        client = client_of(self, cluster, "worker")
        for _ in range(100):
            client.lock("rate", shared=True, at_least=600).release()
        browser.open(f"http://{cluster.sites[0]}/#rate")
        browser.wait_for("blocks the name for another")
        browser.wait_for("delayed for another", "[data-label=Ends]")
        client.lock("rate", shared=True, at_least=3600).release()
        browser.wait_for("blocks the name for at least another")
        with client.lock("rate", shared=True):
            browser.wait_for("This lock has 102 holds, some of which have ended.")
        browser.open("about:blank")

    def test_scheduled_jobs_and_their_markers_show_how_the_runs_went(self):
        cluster = Cluster(self, 1, "--metric-jobs=payroll")
        for name in ("backup/done/2030-01-15", "report/done/2030-01-14", "report/failed/2030-01-15"):
            cluster.ask("lock", name, "--at-least=72h", "--", "true")
        browser.open(f"http://{cluster.sites[0]}/")
        browser.wait_for("1 failed, 1 missing, 1 done")
        self.assertEqual(browser.texts(".tiles dd")[:2], ["0", "3"])  # held, and delayed
        self.assertEqual(browser.texts("tr:has([data-label='Last success']) :is(td.main, .badge)"),
                         ["report", "failed", "payroll", "missing", "backup", "done"])
        browser.wait_for("period 2030-01-15 by")
        browser.emulate(1200, 1300)
        self.picture("jobs")
        browser.click("backup")
        browser.wait_for("done/", "td.main")
        browser.click("done/")
        browser.wait_for("done", "td .badge.good")
        browser.click("2030-01-15")
        browser.wait_for("The job backup finished period 2030-01-15")
        self.assertEqual(browser.texts(".heading .badge.good"), ["done"])
        self.picture("marker")

    def test_a_job_shows_who_ran_it_and_is_not_green_after_a_crash(self):
        cluster = Cluster(self, 1)
        once = "once", "report", "--keep=72h", "--ttl=2m"
        cluster.ask(*once, "--period=1", "--owner=host-a", "--", "true")
        cluster.ask("settings", "set", "sessions_max=2")  # New sessions now evict ended ones.
        for _ in range(5):
            cluster.ask("lock", "other", "--", "true")
        run = Run(self, cluster, *once, "--period=2", "--owner=host-<b>", *HOLD).expect("up")
        browser.open(f"http://{cluster.sites[0]}/")
        browser.wait_for("1 running")
        self.assertRegex(browser.texts("tr:has([data-label='Last success']) [data-label=State]")[0],
                         r"running\s*started at \d+:\d\d:\d\d.* by host-<b>")
        self.assertRegex(browser.texts("[data-label='Last success']")[0], r"\d:\d\d:\d\d.*ago\)\s*period 1 by host-a")
        self.picture("running-job")
        run.process.kill()
        browser.wait_for("lost", "[data-label=State] .badge.bad")

    def test_a_lock_delay_is_no_marker(self):
        cluster = Cluster(self, 1)
        Run(self, cluster, "lock", "tasks/done/42", "--lock-delay=50m", *HOLD).expect("up").process.kill()
        browser.open(f"http://{cluster.sites[0]}/#tasks/done/42")
        browser.wait_for("blocks the name for another")
        cluster.ask("lock", "real/done/1", "--at-least=1h", "--", "true")
        browser.open(f"http://{cluster.sites[0]}/#/")
        browser.wait_for("1 done")
        self.assertEqual(browser.texts("tr:has([data-label='Last success']) td.main"), ["real"])

    def test_a_visitor_signs_in_and_sees_only_what_the_policy_allows(self):
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        self.enterContext(cluster.client("admin").lock(["billing/a", "secret/a"]))
        browser.open(f"http://{cluster.sites[0]}/")
        browser.wait_for("To sign in, use https://", "#failure")
        browser.open(f"https://{cluster.sites[0]}/#/locks")
        browser.wait_for("HTTP 401", "#failure")
        browser.password = cluster.token()
        browser.click("Sign in")
        browser.wait_for("Locks 1 lock", ".heading")
        self.assertEqual(browser.texts("td.main"), ["billing/ 1 lock"])
        browser.open(f"https://{cluster.sites[0]}/#secret/a")
        browser.wait_for("You may not read the lock “secret/a”")
        browser.wait_for("No lock that you may read matches.")
        self.picture("denied")
        self.find("ling/a")
        browser.wait_for("billing/a", "td.main")
        self.find("secret/")
        browser.wait_for("HTTP 403", "#failure")
        self.assertEqual(browser.texts("#view"), [""])


unittest.main()

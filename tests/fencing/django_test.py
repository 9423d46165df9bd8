"""Runs the Django view of docs/clients.md under ATOMIC_REQUESTS, against a real node and PostgreSQL.

Two requests withdraw 10 each. The second reads at the worst moment:

    first:   lock, read, write, release ............ continues
    second:                             lock, read   write, release
"""
import contextlib
import re
import threading
import types
import unittest
from concurrent.futures import ThreadPoolExecutor

import django.conf
import django.db
import django.test
import django.urls
import lockd
import page
import servers
from nodes import TIMEOUT, shared_cluster

VIEW, = re.findall(r"(?ms)^```python\n(.*?)^```$", (page.ROOT / "docs/clients.md").read_text())
WITHOUT_DECORATOR = page.changed(VIEW, "@transaction.non_atomic_requests\n", "")


class ViewTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        login = servers.postgres()
        database = {"ENGINE": "django.db.backends.postgresql", "ATOMIC_REQUESTS": True, "NAME": login["dbname"],
                    **{key.upper(): login[key] for key in ("host", "port", "user", "password")}}
        django.conf.settings.configure(DATABASES={"default": database}, DEBUG_PROPAGATE_EXCEPTIONS=True)
        django.setup()

        class Account(django.db.models.Model):
            balance = django.db.models.BigIntegerField()

            class Meta:
                app_label = "bank"

        cls.Account = Account
        with django.db.connection.schema_editor() as schema:
            schema.create_model(Account)

    def setUp(self):
        self.Account(id=1, balance=100).save()
        self.client = self.enterContext(lockd.Client(shared_cluster().endpoints, ttl=TIMEOUT))

    def serve(self, code, client):
        names = {"__name__": "views", "client": client, "Account": self.Account}
        exec(compile(code, "clients.md", "exec"), names)
        urls = types.ModuleType("urls")
        urls.urlpatterns = [django.urls.path("withdraw", names["withdraw"])]
        self.enterContext(django.test.override_settings(ROOT_URLCONF=urls))

    def request(self):
        with contextlib.closing(django.db.connection):
            self.assertEqual(django.test.Client().post("/withdraw").status_code, 200)

    def balance_after_two_requests(self, code):
        first_has_released, second_has_read = threading.Event(), threading.Event()

        @contextlib.contextmanager
        def lock(*arguments, **options):
            with self.client.lock(*arguments, **options) as hold:
                yield hold
            first_has_released.set()
            self.assertTrue(second_has_read.wait(TIMEOUT))

        def before_write(**_):
            if first_has_released.is_set():
                second_has_read.set()

        django.db.models.signals.pre_save.connect(before_write)
        self.addCleanup(django.db.models.signals.pre_save.disconnect, before_write)
        self.serve(code, types.SimpleNamespace(lock=lock))
        with ThreadPoolExecutor() as pool:
            first = pool.submit(self.request)
            first.add_done_callback(lambda _: first_has_released.set())  # in case it fails
            self.assertTrue(first_has_released.wait(TIMEOUT))
            self.request()
            first.result()
        return self.Account.objects.get().balance

    def test_the_view_loses_no_update(self):
        self.assertEqual(self.balance_after_two_requests(VIEW), 80)

    def test_a_commit_after_the_release_loses_an_update(self):
        self.assertEqual(self.balance_after_two_requests(page.changed(WITHOUT_DECORATOR, "durable=True", "")), 90)

    def test_durable_reports_a_missing_decorator(self):
        self.serve(WITHOUT_DECORATOR, self.client)
        self.assertRaisesRegex(RuntimeError, "durable", self.request)
        self.assertEqual(self.Account.objects.get().balance, 100)


if __name__ == "__main__":
    unittest.main()

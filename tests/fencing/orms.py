"""SQLAlchemy and Django with their default settings, on the table `accounts` of a store of stores.py."""
import functools

import django
import django.conf
import django.db
import page
import sqlalchemy.orm

django.conf.settings.configure()
django.setup()


class Account(sqlalchemy.orm.declarative_base()):
    __tablename__ = "accounts"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.BigInteger)


class DjangoAccount(django.db.models.Model):
    id = django.db.models.IntegerField(primary_key=True)
    balance = django.db.models.BigIntegerField()

    class Meta:
        app_label = "bank"
        db_table = "accounts"


def _is_postgres(login):
    return "dbname" in login


def sqlalchemy_sessions(test, login):
    """Returns a function that opens a session."""
    if _is_postgres(login):
        engine = sqlalchemy.create_engine("postgresql://", connect_args=login)
    else:
        engine = sqlalchemy.create_engine("mysql:///test", connect_args=login)
    test.addCleanup(engine.dispose)
    return lambda: test.enterContext(sqlalchemy.orm.Session(engine))


def run_example(client, session):
    """Runs the page's example, which withdraws 10 from account 1."""
    exec(_example(), {"client": client, "session": session, "Account": Account, "text": sqlalchemy.text})


@functools.cache
def _example():
    return compile(page.blocks("SQL databases")[0], page.PAGE.name, "exec")


def connect_django(test, login):
    """Makes this the default database."""
    if _is_postgres(login):
        settings = {"ENGINE": "django.db.backends.postgresql", "NAME": login["dbname"], "HOST": login["host"],
                    "PORT": login["port"], "PASSWORD": login["password"]}
    else:
        settings = {"ENGINE": "django.db.backends.mysql", "NAME": "test", "HOST": login["unix_socket"]}
    connection = django.db.utils.ConnectionHandler({"default": settings | {"USER": login["user"]}})["default"]
    django.db.connections["default"] = connection
    test.addCleanup(connection.close)


def withdraw_with_django(account, token):
    with django.db.connection.cursor() as sql:
        sql.execute("CALL fence(%s, %s)", ("accounts", token))
    account.refresh_from_db()
    account.balance -= 10
    account.save()

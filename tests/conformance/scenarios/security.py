"""Clients authenticate with TLS, verify the node, and report the denials of the policy."""
import functools
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable

import nodes
from runner.clusters import DistantTlsCluster, PolicyNode
from runner.locks import Lock
from runner.scenario import SHORT_CALL_TIMEOUT, TTL, Run, scenario
from runner.verdicts import sleep_until

_TOKEN_SWITCH_MAX = 30.0  # as in docs/operations/security.md


def hold_through(run: Run, change: Callable[[PolicyNode], None]) -> None:
    """A client with a certificate and one with an access token hold locks until a whole TTL after the change."""
    cluster = run.cluster
    assert isinstance(cluster, PolicyNode)
    holds = [run.client(identity=cluster.identity(who)).acquire(run.new_lock()) for who in ("billing-1", "billing-cron")]
    run.group.together(functools.partial(change, cluster))
    sleep_until(time.monotonic() + TTL + 1)
    for hold in holds:
        hold.expect_held()
        run.expect_recorded(hold)
        hold.release()


@scenario(cluster=PolicyNode, own_cluster=True, needs=["tls", "reload"])
def renewed_certificates(run: Run) -> None:
    """A client reads its certificate and its CA file again when it reconnects."""
    hold_through(run, PolicyNode.replace_ca)


@scenario(cluster=PolicyNode, own_cluster=True, needs=["tls", "reload"])
def wrong_new_credentials(run: Run) -> None:
    """If the new files load but do not work, a client reconnects with the previous ones."""
    def spoil(cluster: PolicyNode) -> None:
        for suffix in ("crt", "key"):
            shutil.copy(cluster.folder / f"shop.{suffix}", cluster.folder / f"billing-1.{suffix}")
        (cluster.folder / "billing-cron.token").write_text("a token that the policy does not know")
        cluster.restart(0)

    hold_through(run, spoil)


@scenario(cluster=PolicyNode, own_cluster=True, needs=["tls", "reload"])
def rotated_access_token(run: Run) -> None:
    """A running client takes up a new token, even if the policy learns of that token only later."""
    cluster = run.cluster
    assert isinstance(cluster, PolicyNode)

    def rotate() -> None:
        policy = cluster.folder / "policy.toml"
        rules, old = policy.read_text().split("[[token]]")
        new = cluster.ask("policy", "token", "billing-cron", "new.token")
        (cluster.folder / "new.token").replace(cluster.folder / "billing-cron.token")
        for tokens in f"[[token]]{old}{new}", new:
            time.sleep(_TOKEN_SWITCH_MAX)
            policy.write_text(rules + tokens)
            cluster.ask("policy", "set", "policy.toml")

    holder, idle = (run.client(identity=cluster.identity("billing-cron")) for _ in range(2))
    hold = holder.acquire(run.new_lock())
    idle.acquire(run.new_lock()).release()
    run.group.together(rotate)
    for client in holder, idle:
        client.acquire(run.new_lock()).release()
    hold.expect_held()
    run.expect_recorded(hold)
    hold.release()


@scenario(cluster=DistantTlsCluster, own_cluster=True, needs=["tls"])
def distant_tls(run: Run) -> None:
    """TLS works at a round trip of 300 ms, where a session takes four round trips to open."""
    hold = run.client().acquire(run.new_lock(), wait=0)
    run.expect_recorded(hold)
    hold.release()
    run.expect_gone(hold)


@scenario(cluster=PolicyNode, needs=["tls"])
def tls_identities(run: Run) -> None:
    """A client certificate and an access token both work."""
    for principal in ("billing-2", "billing-cron"):
        lock = run.new_lock()
        hold = run.client(identity=run.cluster.identity(principal)).acquire(lock)
        run.hand_over(hold, run.queue_all(run.rival(), [lock]))


@scenario(cluster=PolicyNode, needs=["tls"])
def denials(run: Run) -> None:
    """A denial ends even an unlimited wait, locks nothing, and does not affect the client's other locks."""
    client = run.client()
    bystander = client.acquire(run.new_lock())
    allowed = run.new_lock()
    client.request(Lock(("shop/1",))).expect_failed("denied")
    partly_allowed = client.request(Lock((*allowed.names, "shop/1")))
    partly_allowed.expect_failed("denied")
    run.expect_gone(partly_allowed)
    for principal in ("shop", "anonymous"):
        run.client(identity=run.cluster.identity(principal)).request(allowed).expect_failed("denied")
    client.acquire(allowed, wait=0).release()
    run.expect_recorded(bystander)
    bystander.release()


def create_ca(run: Run) -> str:
    """Returns the certificate file of a CA that no node uses."""
    folder = run.scope.enterContext(tempfile.TemporaryDirectory())
    subprocess.run([nodes.BIN / "lockd", "certificates", folder], check=True, capture_output=True)
    return f"{folder}/authority.crt"


@scenario(cluster=PolicyNode, needs=["tls"])
def untrusted_node(run: Run) -> None:
    """A client gets no lock from a node whose certificate is from another CA."""
    identity = run.cluster.identity("billing-1") | {"LOCKD_AUTHORITY": create_ca(run)}
    client = run.client(timeout=SHORT_CALL_TIMEOUT, identity=identity)
    client.request(run.new_lock(), wait=0).expect_failed("unavailable", "invalid", "error")


@scenario(needs=["tls"])
def no_fallback_to_plain_tcp(run: Run) -> None:
    """A client that is configured for TLS gets no lock from a node without it."""
    client = run.client(timeout=SHORT_CALL_TIMEOUT, identity={"LOCKD_AUTHORITY": create_ca(run)})
    client.request(run.new_lock(), wait=0).expect_failed("unavailable", "invalid", "error")

"""The npm package in a production build of Next.js, which replaces `fetch` with one that has a cache.
The routes pass that `fetch` to one client. The rival uses the package's own connections.

    next_test.py PROJECT      a project that has installed the package and Next.js
"""
import json
import os
import subprocess
import sys
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from http_api import Cluster
from nodes import TIMEOUT, Node, free_address

PROJECT = Path(sys.argv.pop(1)).resolve()
NEXT = PROJECT / "node_modules/.bin/next"
HOLDER = """
    import {Client} from "lockd-client";
    export async function GET(request, {params}) {
      const {name} = await params, client = new Client({fetch}), before = await client.leader(name);
      return client.withLock(name, async (lock) => {
        const rival = await new Client().tryLock(name, {waitMs: 22_000}), leader = await client.leader(name);
        return Response.json({before, rival, held: lock.held(), leads: leader?.token === lock.token});
      }).catch((error) => Response.json(error.message));
    }"""
ROUTES = {
    "default/[name]": HOLDER,
    "forced/[name]": HOLDER + 'export const fetchCache = "force-cache";',  # This overrides the options of a request.
    # Next.js 14 runs this route during the build, with a `fetch` that throws if a request forbids caching.
    "prerendered": """
        import {Client} from "lockd-client";
        export const GET = () => new Client({fetch}).withLock("a", (lock) => Response.json(lock.held()));""",
}


class Next(unittest.TestCase):
    def test_no_cache_answers_a_renewal_or_a_read(self) -> None:
        for name, text in ROUTES.items():
            (PROJECT / "app" / name).mkdir(parents=True, exist_ok=True)
            (PROJECT / "app" / name / "route.js").write_text(text)
        environment = os.environ | {"LOCKD_ENDPOINTS": f"http://{Cluster(self, 1).apis[0]}", "NEXT_TELEMETRY_DISABLED": "1"}
        subprocess.run([NEXT, "build"], cwd=PROJECT, env=environment, check=True, timeout=10 * TIMEOUT)
        host, port = free_address(self).split(":")
        with open(PROJECT / "log", "ab") as log:
            Node(self, PROJECT, NEXT, "start", "--hostname", host, "--port", port, env=environment, stdout=log).await_log("Ready")

        def get(route: str) -> object:
            with urllib.request.urlopen(f"http://{host}:{port}/{route}", timeout=2 * TIMEOUT) as response:
                return json.load(response)

        alone = {"before": None, "rival": None, "held": True, "leads": True}
        with ThreadPoolExecutor() as pool:
            self.assertEqual(list(pool.map(get, ["default/b", "forced/c", "prerendered"])), [alone, alone, True])


unittest.main()

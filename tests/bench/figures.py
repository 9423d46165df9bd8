#!/usr/bin/python3
"""Measures lockd beside etcd, ZooKeeper, Redis, Valkey and PostgreSQL, and writes the results into the manual.

    tests/bench/figures.py             installs, builds, measures and writes; run it on an idle machine
    tests/bench/figures.py --render    writes the pages again from the saved results

It writes docs/reference/figures.svg, and replaces the text between <!-- figures: NAME --> and <!-- end --> in
docs/reference/figures.md and README.md. If it is interrupted, the same command resumes. To measure again, remove the
folder of the results.
"""
import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PAGES = ("README.md", "docs/reference/figures.md")
CHART = "docs/reference/figures.svg"
BLOCK = re.compile(r"(<!-- figures: (\S+) -->\n).*?(<!-- end -->)", re.DOTALL)
ZOOKEEPER = "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-nop.jar"
MEASUREMENT_FAILED = 3  # an exit status of lockbench compare


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, text=True, stdout=subprocess.PIPE).stdout


def save(path: Path, text: str) -> None:
    """Replaces the file atomically, so that an interruption leaves no partial result."""
    temporary = path.with_name(path.name + ".new")
    temporary.write_text(text, "utf-8")
    temporary.replace(path)


def install_and_build() -> None:
    for group in ("build", "compare", "valkey", "postgresql"):
        subprocess.run(["tools/install_packages", group], cwd=ROOT, check=True)
    output_of("cmake", "--preset", "release")
    subprocess.run(["cmake", "--build", "--preset", "release", f"-j{os.cpu_count()}", "--target", "lockbench-compare", "lockctl"],
                   cwd=ROOT, check=True)


def versions(programs: Path) -> str:
    outputs = {
        "lockd": output_of(programs / "lockd", "--version"),
        "etcd": output_of("etcd", "--version"),
        "ZooKeeper": output_of("java", "-cp", ZOOKEEPER, "org.apache.zookeeper.Version"),
        "Redis": output_of("redis-server", "--version"),
        "Valkey": output_of("valkey-server", "--version"),
        "PostgreSQL": output_of("postgres", "--version"),
    }
    return ", ".join(name + " " + re.findall(r"\d+(?:\.\d+)+", text)[0] for name, text in outputs.items())


def measure(programs: Path, out: Path, options: argparse.Namespace) -> None:
    """Makes the measurements that are missing in `out`."""
    # The system may have other versions of etcd and PostgreSQL. Valkey's folder comes last, because it also has a redis-server.
    os.environ["PATH"] = f"{ROOT}/build/etcd/usr/bin:{ROOT}/build/postgresql/bin:{os.environ['PATH']}:{ROOT}/build/valkey/bin"
    os.environ.update(LOCKD_BIN=str(programs), PYTHONPATH=f"{ROOT}/client/python:{ROOT}/tests/support/python")
    length = [f"--rounds={options.rounds}", f"--seconds={options.seconds:g}"]
    # An election on a busy machine fails a measurement. Resuming repeats only that one.
    for _ in range(3):
        run = subprocess.run([programs / "lockbench", "compare", "--figures", f"--out={out}", "--warmup=400ms", *length,
                              f"--locks={options.locks}", f"--sessions={options.sessions}"], stdout=subprocess.DEVNULL)
        if run.returncode != MEASUREMENT_FAILED:
            break
    run.check_returncode()
    others = {
        "python.json": ["tests/bench/languages/compare_redis.py", str(programs), "--nodes=3", "--json", f"--folder={out}", *length],
        "unit-costs.md": ["tests/costs/unit_costs.py"],
    }
    for name, command in others.items():
        if not (out / name).exists():
            print(f"figures.py: running {command[0]}", file=sys.stderr)
            save(out / name, output_of(sys.executable, *command))
    if not (out / "versions.txt").exists():
        save(out / "versions.txt", versions(programs))


def as_measurements(python: dict[str, Any]) -> list[dict[str, Any]]:
    """Converts the output of compare_redis.py to the format of results.json."""
    return [{"workload": "python", "load": row["threads"], "target": target, "round": number, "figures": figures}
            for row in python["rows"] for target in ("lockd", "redis") for number, figures in enumerate(row[target], 1)]


def render(programs: Path, out: Path) -> dict[str, str]:
    """Returns the chart and the blocks of the pages, by name."""
    if not (out / "versions.txt").exists():
        sys.exit(f"figures.py: {out} has no complete results; run this command without --render")
    results, python = (json.loads((out / name).read_bytes()) for name in ("results.json", "python.json"))
    results["measurements"] += as_measurements(python)
    merged = out / "merged"
    merged.mkdir(exist_ok=True)
    save(merged / "results.json", json.dumps(results))
    output_of(programs / "lockbench", "compare", "--render", f"--out={merged}")
    parts: dict[str, str] = json.loads((merged / "manual.json").read_bytes())
    parts["method"] += f"The versions are {(out / 'versions.txt').read_text()} and redis-py {python['redis_py']}.\n"
    parts["unit-costs"] = (out / "unit-costs.md").read_text("utf-8")
    return parts


def write_pages(root: Path, parts: dict[str, str]) -> None:
    for page in PAGES:
        text = (root / page).read_text("utf-8")
        if unknown := {block[2] for block in BLOCK.finditer(text)} - parts.keys():
            sys.exit(f"figures.py: {page} has the unknown block {min(unknown)}; allowed: {', '.join(parts)}")
        save(root / page, BLOCK.sub(lambda block: f"{block[1]}{parts[block[2]]}\n{block[3]}", text))
    save(root / CHART, parts["chart"])
    print(f"Wrote {', '.join(PAGES)} and {CHART}. Check the estimates in docs/reference/capacity.md and the example clusters.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--out", type=Path, default=ROOT / "build/figures", help="folder of the results (default: build/figures)")
    parser.add_argument("--render", action="store_true", help="install, build and measure nothing")
    parser.add_argument("--programs", type=Path, help="use the programs in this folder, and install and build nothing")
    parser.add_argument("--pages", type=Path, default=ROOT, help="the checkout whose pages are written (default: this one)")
    parser.add_argument("--rounds", type=int, default=7, help="measurements of each rate (default: 7)")
    parser.add_argument("--seconds", type=float, default=1, help="length of one measurement (default: 1)")
    parser.add_argument("--locks", type=int, default=1_000_000, help="locks held during the restart (default: 1000000)")
    parser.add_argument("--sessions", type=int, default=100_000, help="sessions that are renewed (default: 100000)")
    options = parser.parse_args()
    programs, out = (options.programs or ROOT / "build/release/bin").resolve(), options.out.resolve()
    try:
        if not options.render:
            if options.programs is None:
                install_and_build()
            measure(programs, out, options)
        write_pages(options.pages, render(programs, out))
    except subprocess.CalledProcessError as error:
        sys.exit(f"figures.py: {' '.join(map(str, error.cmd[:2]))} exited with status {error.returncode}")
    except OSError as error:
        sys.exit(f"figures.py: {error}")
    except KeyboardInterrupt:
        sys.exit("figures.py: interrupted; run the same command again to resume")


if __name__ == "__main__":
    main()

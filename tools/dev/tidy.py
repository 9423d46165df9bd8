#!/usr/bin/env python3
"""Repository rules that no compiler checks: which folder may include what, and a few habits.

    tools/dev/tidy.py                 all rules over the whole tree; exit 1 with file:line: rule: what
    tools/dev/tidy.py --rule NAME     one rule (tests/hygiene runs each as a test of its own)
    tools/dev/tidy.py --list          names of the rules, one a line
    tools/dev/tidy.py --self-test     shows every rule a good and a bad snippet: a rule that cannot fail
                                  checks nothing

The table FOLDERS below is the architecture. Packaged headers are on every include path, so that only
this table keeps Asio out of the Raft core. Where a rule makes code worse, change the rule here, with
the reason beside it.
"""

import argparse
import os
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import portability
from source_tree import ROOT, SourceFile, Tree

# Users' projects, built by tests. They have their own headers and use the old include paths.
OTHER_PROJECTS = ("tests/client/out_of_tree/", "tests/embedding/program/")
# They spell out what they forbid.
THE_RULES_THEMSELVES = ("tools/dev/tidy.py", "tests/hygiene/tidy_snippets.py")

# ---------------------------------------------------------------------------------------------------
# The include table.

# Library of an include that is not ours, by prefix; anything else in <> is std or POSIX, see below.
LIBRARIES = {
    "absl/": "absl",
    "google/protobuf/": "protobuf",
    "boost/algorithm/": "boost_text",
    "boost/locale/": "boost_text",
    "boost/": "asio",
    "spdlog/": "spdlog",
    "fmt/": "spdlog",
    "CLI/": "cli11",
    "nlohmann/": "json",
    "openssl/": "openssl",
    "toml++/": "toml",
    "gtest/": "gtest",
    "gmock/": "gtest",
    "benchmark/": "benchmark",
}


@dataclass(frozen=True)
class Folder:
    """What files of a folder (or one file) may include, besides std and their own folder."""

    ours: tuple[str, ...]  # prefixes of repository paths
    libraries: tuple[str, ...]  # values of LIBRARIES, and "posix"
    pure: bool = False  # no clock, randomness, thread, I/O, environment, unordered container
    own_folder: bool = True


PUBLIC = "client/include/lockd/"
PRODUCT = ("protocol/", "consensus/", "server/", "client/")
CLIENT_INTERNALS = ("client/calls/", "client/driver/", "client/net/", "client/session/")
CLIENT_LIBRARIES = ("absl", "asio", "protobuf", "posix")
EVERYTHING = tuple(sorted(set(LIBRARIES.values()))) + ("posix",)

NODE_USES = (
    "protocol/",
    "consensus/raft/",
    "consensus/storage/log_job.h",
    "consensus/storage/wal_format.h",
    "consensus/storage/snapshot/snapshot_job.h",
    "server/state/",
)
NODE_COMMON = tuple(
    f"server/node/{name}.h"
    for name in "context credentials diagnostics frame_deadlines housekeeping outbox turn_budget types".split()
)
# The parts of a node, each with the headers that it offers to the parts after it.
NODE_PARTS = {
    "peers": "peers configurations dial_policy digest_wire formation peer_delays peer_links recent_delays",
    "health": "health client_addresses disk_space slow_disk",
    "clients": "clients client_links connection_rank relays access/gate requests/group_commit"
    " requests/keep_alive_collector requests/pending_requests",
    "snapshots": "snapshots snapshot_files snapshot_load",
    "replication": "",
    "trunks": "",
}


def node_part(part: str) -> Folder:
    earlier = list(NODE_PARTS)[: list(NODE_PARTS).index(part)]
    offered = (f"server/node/{other}/{name}.h" for other in earlier for name in NODE_PARTS[other].split())
    return Folder((*NODE_USES, *NODE_COMMON, *offered, f"server/node/{part}/"), ("absl", "protobuf"), pure=True)


# The longest matching prefix decides.
FOLDERS = {
    "protocol/base/": Folder((), ("absl",)),
    # The compiler's header for the CRC instructions of ARM counts as POSIX.
    "protocol/base/crc32c.cc": Folder((), ("absl", "posix")),
    # The one place for system calls that differ between systems; see the rule system_calls.
    "protocol/base/system.": Folder((), ("absl", "posix")),
    # It reads with descriptors, because a hanging read of a stream can block exit().
    "protocol/base/text_file.cc": Folder(("protocol/base/",), ("absl", "boost_text", "posix")),
    "protocol/base/hex.h": Folder((), ("absl", "boost_text")),
    "protocol/": Folder(("protocol/",), ("absl", "protobuf")),
    # Asio itself, for server and client; nothing else of this folder links it.
    "protocol/asio_impl.cc": Folder((), ("asio",), own_folder=False),
    # How clients and nodes dial: all other folders that may include protocol/ do not link it.
    "protocol/net/": Folder(("protocol/base/",), ("absl", "asio", "posix")),
    # The one place where clients and nodes meet OpenSSL.
    "protocol/tls/": Folder(("protocol/base/", "protocol/limits.h"), ("absl", "openssl", "posix")),
    "protocol/view/": Folder(("protocol/",), ("absl", "json", "protobuf")),
    "consensus/raft/": Folder(("protocol/base/",), ("absl",), pure=True),
    "consensus/storage/": Folder(
        ("protocol/base/", "consensus/raft/types.h", "consensus/storage/"), ("absl", "posix")
    ),
    "server/state/": Folder(("protocol/", "server/state/"), ("absl", "protobuf"), pure=True),
    # General-purpose containers, which know nothing about locks.
    "server/state/containers/": Folder(("protocol/base/",), ("absl",), pure=True),
    "server/node/": Folder(NODE_USES + ("server/node/",), ("absl", "protobuf"), pure=True),
    "server/node/context.h": Folder(NODE_USES + NODE_COMMON, ("absl", "protobuf"), pure=True, own_folder=False),
    **{f"server/node/{part}/": node_part(part) for part in NODE_PARTS},
    "server/net/": Folder(
        ("protocol/", "consensus/", "server/logging/log.h", "server/node/", "server/state/types.h"),
        ("absl", "asio", "protobuf", "spdlog", "posix"),
    ),
    # A client of its own node, within the process: it shows what lockctl shows.
    "server/http/": Folder(
        (
            "protocol/",
            "server/net/connection_errors.h",
            "server/net/listener.h",
            "server/node/credentials.h",
            "server/node/diagnostics.h",
            "server/node/health/problems.h",
        ),
        ("absl", "asio", "protobuf", "posix"),
    ),
    # Also a client of its own node. It reaches the node only through InnerClient.
    "server/api/": Folder(
        (
            "protocol/",
            "server/http/",
            "server/net/connection_errors.h",
            "server/net/inner_client.h",
            "server/net/listener.h",
            "server/node/credentials.h",
        ),
        ("absl", "asio", "protobuf"),
    ),
    "server/": Folder(
        ("protocol/", "consensus/", "server/"),
        ("absl", "asio", "protobuf", "spdlog", "cli11", "json", "posix"),
    ),
    "server/config/policy_file.cc": Folder(("protocol/base/",), ("absl", "toml")),
    "server/certificates/": Folder(("protocol/",), ("absl", "openssl", "posix")),
    PUBLIC: Folder(("protocol/base/", "protocol/view/records.h", PUBLIC), ("absl", "asio")),
    "client/api/": Folder(("protocol/", PUBLIC, *CLIENT_INTERNALS), CLIENT_LIBRARIES),
    # The mutexes and their rules about threads. The C API has the same rules; nothing else may depend on them.
    "client/mutex/": Folder(("protocol/", PUBLIC, "client/api/", *CLIENT_INTERNALS), CLIENT_LIBRARIES),
    "client/groups/": Folder(("protocol/", PUBLIC, "client/api/", *CLIENT_INTERNALS), CLIENT_LIBRARIES),
    "client/c/": Folder(
        ("protocol/", PUBLIC, "client/api/", "client/mutex/", "client/net/forks.h", "client/net/uncancellable.h"), ("absl", "posix")
    ),
    PUBLIC + "detail/same_build.h": Folder((), ("absl", "asio", "protobuf"), own_folder=False),
    PUBLIC + "lockd.h": Folder((), ("posix",), own_folder=False),
    "client/calls/": Folder(("protocol/", PUBLIC, *CLIENT_INTERNALS), CLIENT_LIBRARIES),
    "client/driver/": Folder(("protocol/", PUBLIC, "client/net/", "client/session/"), CLIENT_LIBRARIES),
    "client/net/": Folder(("protocol/", PUBLIC, "client/session/types.h"), CLIENT_LIBRARIES),
    "client/session/": Folder(
        ("protocol/", "client/session/", PUBLIC + "lock_request.h", PUBLIC + "options.h", PUBLIC + "outcomes.h"),
        ("absl", "protobuf"),
        pure=True,
    ),
    # A resource includes this one alone: no library but the number types and the modes.
    PUBLIC + "fence_gate.h": Folder(("protocol/base/", PUBLIC + "lock_mode.h"), (), own_folder=False),
    # The one place where a client meets nodes without a network.
    "client/testing/": Folder(
        ("protocol/", "client/", "consensus/raft/types.h", "server/node/node.h"), ("absl", "asio")
    ),
    # Examples see what a user sees: the public headers and Asio. Those of fencing have a resource,
    # too: a file, a database (its header counts as one of POSIX).
    "client/examples/": Folder((PUBLIC, "protocol/base/"), ("absl", "asio", "gtest", "posix")),
    "tools/": Folder(PRODUCT + ("tools/",), EVERYTHING),
    "tests/": Folder(PRODUCT + ("tools/", "tests/"), EVERYTHING),
}

IMPURE_STD = set(
    "thread chrono random iostream fstream filesystem mutex shared_mutex condition_variable future"
    " stop_token semaphore latch barrier ctime csignal unordered_map unordered_set".split()
)
IMPURE_ABSL = (
    "absl/time/clock.h",
    "absl/synchronization/",
    "absl/random/",
    "absl/debugging/",
)


# ---------------------------------------------------------------------------------------------------
# The rules. Each is a function of the tree that yields (path, line, message).

Findings = Iterator[tuple[str, int, str]]
Rule = Callable[[Tree], Findings]
RULES: dict[str, Rule] = {}


def rule(function: Rule) -> Rule:
    RULES[function.__name__] = function
    return function


def folder_of(path: str) -> Folder | None:
    matches = [prefix for prefix in FOLDERS if path.startswith(prefix)]
    return FOLDERS[max(matches, key=len)] if matches else None


def source_of(name: str, including: str = "") -> str:
    """The path of an included file: <lockd/client.h> and <lockd/base/ids.h> are public headers, and
    those of protocol/base find each other by their names alone (see public_headers)."""
    if "/" not in name and including.startswith("protocol/base/") and including.endswith(".h"):
        return "protocol/base/" + name
    if name.startswith(("lockd/base/", "lockd/view/")):
        return "protocol/" + name.removeprefix("lockd/")
    return re.sub("^lockd/", PUBLIC, name)


def include_name(path: str) -> str:
    """Returns the name by which sources include a header."""
    return path.removeprefix("client/include/")


def library_of(name: str, is_quoted: bool) -> str:
    for prefix, library in LIBRARIES.items():
        if name.startswith(prefix):
            return library
    if is_quoted:
        return "ours"
    return "posix" if name.endswith(".h") else "std"


def include_error(path: str, folder: Folder, name: str, is_quoted: bool) -> str | None:
    """Why `path` must not include `name`, or None."""
    library = library_of(name, is_quoted)
    if library == "ours":
        own = os.path.dirname(path) + "/"
        if folder.own_folder and name.startswith(own):
            return None
        if folder.pure and name == "protocol/base/system.h":
            return f"a pure part may not include {name}"
        if not any(name.startswith(prefix) for prefix in folder.ours):
            return f"{own} may not include {name}"
        return None
    if library == "std":
        if folder.pure and name in IMPURE_STD:
            return f"a pure part may not include <{name}>"
        return None
    if library not in folder.libraries:
        return f"{os.path.dirname(path)}/ may not include {name} ({library})"
    if folder.pure and name.startswith(IMPURE_ABSL):
        return f"a pure part may not include {name}"
    return None


@rule
def include_table(tree: Tree) -> Findings:
    """A folder includes only what the table FOLDERS allows."""
    for file in tree.cpp():
        folder = folder_of(file.path)
        if folder is None:
            yield file.path, 1, "this folder has no row in the table FOLDERS of tools/dev/tidy.py"
            continue
        for number, name, is_quoted in file.includes():
            is_ours = is_quoted or name.startswith("lockd/")
            source = source_of(name, file.path) if is_ours else name
            error = include_error(file.path, folder, source, is_ours)
            if error:
                yield file.path, number, error


@rule
def include_paths(tree: Tree) -> Findings:
    """Our headers are included by their path from the root, in quotes; libraries as they document."""
    tops = ("protocol/", "consensus/", "server/", "client/", "tools/", "tests/")
    for file in tree.cpp():
        if file.path.startswith(OTHER_PROJECTS):
            continue
        for number, name, is_quoted in file.includes():
            if name.startswith(PUBLIC):
                yield file.path, number, f"write #include <{include_name(name)}>"
            elif not is_quoted and name.startswith(tops):
                yield file.path, number, f'write #include "{name}"'
            elif name.startswith("lockd/"):
                if is_quoted or source_of(name) not in tree.files:
                    yield file.path, number, f"there is no public header <{name}>"
            elif is_quoted and library_of(name, is_quoted) == "ours":
                generated = name.endswith(".pb.h")
                proto = name.replace("/lite/", "/").replace(".pb.h", ".proto")
                source = proto if generated else source_of(name, file.path)
                if source not in tree.files:
                    yield file.path, number, f"{name} is not a path from the repository root"


@rule
def public_headers(tree: Tree) -> Findings:
    """Headers that programs of others include find each other as <lockd/client.h>, those of
    protocol/base as "ids.h" beside them. By their paths in here they would find nothing once they are
    installed, or a file of the program itself."""
    public: set[str] = set()
    new = set(tree.files)
    while new:
        included = {source_of(name) for path in new for _, name, quoted in tree.files[path].includes() if not quoted}
        new = (included & set(tree.files)) - public
        public |= new
    for path in sorted(public):
        for number, name, is_quoted in tree.files[path].includes():
            if is_quoted and "/" in name and library_of(name, is_quoted) == "ours":
                yield path, number, f"a public header may not include {name} by this path"


@rule
def named_files(tree: Tree) -> Findings:
    """The files that comments and documents name exist, in this folder or another one."""
    named = re.compile(r"(?<![\w./*$}-])(?:(?<!<)|(?=lockd/))([\w./-]*\w\.(?:h|cc|proto|md|py|sh))\b(?!/)")
    known = {path[match.end() :] for path in tree.files for match in re.finditer("^|/", path)}
    for file in tree.files.values():
        if not file.path.endswith((".h", ".cc", ".proto", ".md")):
            continue
        # A page may contain a script itself; see tests/docs/pages.py.
        listed = re.findall(r"(?m)^```\w+ file=(\S+)", "\n".join(file.lines))
        for number, line in enumerate(file.lines, 1):
            text = line[len(file.code()[number - 1].rstrip()) :] if file.is_cpp else line
            for name in named.findall(text):
                if name.removeprefix("./") not in listed and source_of(re.sub(r"^[./]+", "", name)) not in known:
                    yield file.path, number, f"there is no file {name}"


def prose_lines(file: SourceFile) -> Iterator[tuple[int, str]]:
    """Yields the numbered lines of a Markdown file that are outside its code blocks."""
    is_code = False
    for number, line in enumerate(file.lines, 1):
        if line.lstrip().startswith("```"):
            is_code = not is_code
        elif not is_code:
            yield number, line


def anchors_of(file: SourceFile) -> set[str]:
    """Returns the anchors that GitHub gives to the headings of a Markdown file."""
    anchors: set[str] = set()
    for _, line in prose_lines(file):
        if heading := re.match(r"#+ (.*)", line):
            text = re.sub(r"\]\([^)]*\)", "", heading[1])
            anchor = first = re.sub(r"[^\w -]", "", text.strip().lower()).replace(" ", "-")
            repeats = 0
            while anchor in anchors:
                repeats += 1
                anchor = f"{first}-{repeats}"
            anchors.add(anchor)
    return anchors


@rule
def markdown_links(tree: Tree) -> Findings:
    """A relative link in a document leads to a file or folder, and its #anchor to a heading."""
    anchors = {path: anchors_of(file) for path, file in tree.files.items() if path.endswith(".md")}
    for path in anchors:
        for number, line in prose_lines(tree.files[path]):
            for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", re.sub("`[^`]*`", "", line)):
                name, _, anchor = link.partition("#")
                target = os.path.normpath(os.path.join(os.path.dirname(path), name)) if name else path
                # The tree has neither folders nor files such as pictures.
                if target not in tree.files and not (ROOT / target).exists():
                    yield path, number, f"the link {link} leads to no file"
                elif anchor and target in anchors and anchor not in anchors[target]:
                    yield path, number, f"{target} has no heading for #{anchor}"


@rule
def own_header_first(tree: Tree) -> Findings:
    """a.cc starts with a.h: so every header with a .cc is known to compile alone."""
    for file in tree.cpp():
        header = file.path[:-3] + ".h"
        if header not in tree.files:
            header = header.replace("client/api/", PUBLIC)
        if file.path.endswith(".cc") and header in tree.files:
            first = next(file.includes(), (1, "", True))
            if first[1] != include_name(header):
                yield file.path, first[0], f"the first include must be {include_name(header)}"


@rule
def header_guard(tree: Tree) -> Findings:
    """Guards are LOCKD_<PATH>_H_."""
    for file in tree.cpp():
        if not file.path.endswith(".h"):
            continue
        guard = "LOCKD_" + re.sub(r"[^A-Za-z0-9]", "_", file.path).upper() + "_"
        directives = [line for line in file.code() if line.startswith("#")]
        if directives[:2] != [f"#ifndef {guard}", f"#define {guard}"]:
            yield file.path, 1, f"the header guard must be {guard}"


@rule
def todo(tree: Tree) -> Findings:
    """`TODO(issue): what is missing`, never a bare one."""
    for file in tree.files.values():
        if file.path in THE_RULES_THEMSELVES:
            continue
        for number, line in enumerate(file.lines, 1):
            for match in re.finditer(r"\b(TODO|FIXME|XXX|HACK)\b(.*)", line):
                if match.group(1) != "TODO" or not re.match(r"\((issue|#\d+)[^)]*\):? \w", match.group(2)):
                    yield file.path, number, "write `TODO(issue): what is missing`"


@rule
def no_sleep(tree: Tree) -> Findings:
    """Nothing waits by sleeping, but end-to-end tests and the failover benchmarks, whose subject is real time."""
    pattern = re.compile(r"\b(sleep_for|sleep_until|usleep|nanosleep|clock_nanosleep|SleepFor|sleep)\s*\(")
    for file in tree.cpp():
        if file.path.startswith(("tests/e2e/", "tests/support/cluster.", "tests/bench/failover/")):
            continue
        for number, line in enumerate(file.code(), 1):
            if pattern.search(line):
                yield file.path, number, "no sleep: wait for the event itself"


@rule
def pure_calls(tree: Tree) -> Findings:
    """Pure parts take time, randomness and settings as arguments, and hold no floating point."""
    words = r"\w+_clock::now|clock_gettime|gettimeofday|random_device|std::c(?:err|out)|thread_local|float|double"
    # Only called, and not as a member or in a declaration: `entry.time()` is fine.
    calls = r"(?<![\w.>]\s)(?<![\w.>])(?:std::)?(?:rand|srand|time|getenv|f?printf)(?=\()|(?<=return )time(?=\()"
    pattern = re.compile(rf"\b(?:{words})\b|{calls}")
    for file in tree.cpp():
        folder = folder_of(file.path)
        if not folder or not folder.pure:
            continue
        for number, line in enumerate(file.code(), 1):
            for match in pattern.finditer(line):
                yield file.path, number, f"`{match.group(0)}` in a pure part"


rule(portability.system_calls)
rule(portability.library_internals)


@rule
def hash_order(tree: Tree) -> Findings:
    """Pure parts never walk a hash map or set: its order changes at every process start."""
    declared = re.compile(r"\b(?:flat|node)_hash_(?:map|set)<[^;(]*>\s+(\w+)\s*(?:;|\{|=|ABSL_)")
    pure = [f for f in tree.cpp() if (folder_of(f.path) or Folder((), ())).pure]
    names_of = {f.path: set(declared.findall("\n".join(f.code()))) for f in pure}
    for file in pure:
        names = names_of[file.path] | names_of.get(file.path[:-3] + ".h", set())
        if not names:
            continue
        name = r"(?:\w+(?:\.|->))*(?:" + "|".join(sorted(names)) + ")"
        walk = re.compile(rf"\bfor\s*\([^;]*:\s*{name}\s*\)|\b{name}(?:\.|->)c?begin\(|\berase_if\({name}\b")
        for number, line in enumerate(file.code(), 1):
            if walk.search(line):
                yield file.path, number, "iterates over a hash container: use an ordered one, or sort the keys"


@rule
def no_throw(tree: Tree) -> Findings:
    """Our functions do not throw: absl::Status for the world, LOCKD_CHECK for bugs."""
    for file in tree.cpp():
        # std::unique_lock demands of a Lockable that lock() reports failure by throwing.
        if file.path.startswith("tests/") or file.path == "client/mutex/mutex_errors.cc":
            continue
        for number, line in enumerate(file.code(), 1):
            if re.search(r"\bthrow\b(?! CLI::)", line):  # how a CLI11 callback reports a bad value
                yield file.path, number, "no throw: return absl::Status, or LOCKD_CHECK"


@rule
def coroutine_lambda(tree: Tree) -> Findings:
    """No capturing lambda inside an expression with co_await: g++ 12 destroys it twice."""
    capture = re.compile(r"(?:^|[(,=?:&|{\s])\[(?!\])[^\[\]]*\]\s*(?:\([^()]*\)\s*)?(?:mutable|noexcept|->|\{)")
    for file in tree.cpp():
        code = "\n".join(file.code())
        for match in re.finditer(r"\bco_await\b[^;]*", code):
            if capture.search(match.group(0)):
                number = code.count("\n", 0, match.start()) + 1
                yield file.path, number, "name the lambda before the co_await"


@rule
def no_disabled_test(tree: Tree) -> Findings:
    """No test is switched off: one that does not run is documentation that lies. A test that lacks a tool may
    use GTEST_SKIP, which is counted, and which fails in CI."""
    for file in tree.cpp():
        for number, line in enumerate(file.code(), 1):
            if re.search(r"\bDISABLED_", line):
                yield file.path, number, "a test is disabled: fix it or remove it"


@rule
def no_machine_path(tree: Tree) -> Findings:
    """Nothing names a folder of somebody's machine."""
    pattern = re.compile(r"(?<![\w.$}/])/(home|root|Users|work)/\w")
    for file in tree.files.values():
        if file.path in THE_RULES_THEMSELVES:
            continue
        for number, line in enumerate(file.lines, 1):
            if pattern.search(line):
                yield file.path, number, "a machine-specific path: use a relative or temporary one"


@rule
def listed_in_cmake(tree: Tree) -> Findings:
    """Every .cc and .proto is listed in a CMakeLists.txt, by its path from there: a file that
    nothing compiles is a lie. Headers follow their .cc, or are compiled alone (check_headers)."""
    listed = {
        os.path.normpath(os.path.join(os.path.dirname(cmake.path), name))
        for cmake in tree.files.values()
        if os.path.basename(cmake.path) == "CMakeLists.txt"
        for name in re.findall(r"[\w.][\w./-]*\.(?:cc|proto)\b", cmake.text)
    }
    for file in tree.files.values():
        if file.path.endswith((".cc", ".proto")) and file.path not in listed:
            yield file.path, 1, "not listed in any CMakeLists.txt"


@rule
def script_habits(tree: Tree) -> Findings:
    """Shell scripts stop at the first error, say what they are, and are executable."""
    for file in tree.files.values():
        if not file.lines or not file.lines[0].startswith("#!"):
            continue
        on_disk = ROOT / file.path
        if on_disk.exists() and not os.access(on_disk, os.X_OK):
            yield file.path, 1, "has a #! line but is not executable"
        if "bash" in file.lines[0] and not re.search(r"^set -euo pipefail$", file.text, re.MULTILINE):
            yield file.path, 1, "no `set -euo pipefail`"


# ---------------------------------------------------------------------------------------------------


def self_test() -> int:
    """Every rule accepts its good snippets and refuses each of its bad ones."""
    sys.path.insert(0, str(ROOT / "tests" / "hygiene"))
    from tidy_snippets import SNIPPETS  # pylint: disable=import-outside-toplevel

    failures = [f"{name}: no snippets" for name in RULES if name not in SNIPPETS]
    for name, cases in SNIPPETS.items():
        for wanted, snippets in cases:
            files = [SourceFile(path, text) for path, text in snippets.items()]
            found = list(RULES[name](Tree(files)))
            if bool(found) != (wanted == "bad"):
                failures.append(f"{name}: {wanted} snippet {snippets} gave {found}")
    for failure in failures:
        print(failure)
    print(f"{len(SNIPPETS)} rules, {sum(len(c) for c in SNIPPETS.values())} snippets")
    return 1 if failures else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--rule", choices=sorted(RULES), help="check only this rule")
    parser.add_argument("--list", action="store_true", help="print the names of the rules")
    parser.add_argument("--self-test", action="store_true", help="show that each rule can fail")
    options = parser.parse_args()
    if options.list:
        print("\n".join(RULES))
        return 0
    if options.self_test:
        return self_test()
    tree = Tree.of_repository()
    count = 0
    for name in [options.rule] if options.rule else RULES:
        for path, line, message in RULES[name](tree):
            print(f"{path}:{line}: {name}: {message}")
            count += 1
    if count:
        print(f"{count} violations; the rules and their reasons are in tools/dev/tidy.py")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())

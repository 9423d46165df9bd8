"""The rules of tidy.py that keep lockd independent of one system, and of one version of a library."""

import re
from collections.abc import Iterator

from source_tree import Tree

Findings = Iterator[tuple[str, int, str]]


def system_calls(tree: Tree) -> Findings:
    """Calls that only some systems have are in protocol/base/system.cc. Tests and the comparison need Linux."""
    names = re.compile(
        r"\b(?:accept4|close_range|dup3|epoll_\w+|eventfd\w*|execvpe|fallocate|fdatasync|getauxval|getrandom|gettid"
        r"|inotify_\w+|io_uring_\w+|mallinfo2?|malloc_trim|mallopt|memfd_create|pidfd_\w+|pipe2|posix_fadvise"
        r"|posix_fallocate|ppoll|prctl|p(?:read|write)v2|renameat2|sched_[gs]etaffinity|sched_getcpu|secure_getenv"
        r"|signalfd|statx|sync_file_range|syncfs|syscall|timerfd_\w+|\w+_np)(?=\()"
        r"|\b(?:CLOCK_BOOTTIME|CLOCK_MONOTONIC_\w+|MSG_MORE|O_DIRECT|O_NOATIME|O_PATH|O_TMPFILE|POLLRDHUP|RUSAGE_THREAD"
        r"|SOCK_CLOEXEC|SOCK_NONBLOCK|SO_BUSY_POLL|SO_PEERCRED|TCP_(?!NODELAY)[A-Z_]+|__APPLE__|__GLIBC__|__linux__)\b"
    )
    paths = re.compile(r'"/(?:proc|sys)\b|<linux/')
    for file in tree.cpp():
        if file.path.startswith(("protocol/base/system.cc", "tests/")):
            continue
        for number, (line, code) in enumerate(zip(file.lines, file.code()), 1):
            if match := names.search(code) or paths.search(line[: len(code.rstrip())]):
                yield file.path, number, f"`{match[0]}` differs between systems: use or extend protocol/base/system.h"


def library_internals(tree: Tree) -> Findings:
    """Nothing uses a library's internal namespaces, and the product does not use protobuf's debug output."""
    internal = r"\b(?:CLI|absl|asio|beast|boost|nlohmann|protobuf|testing|toml)::\w*(?:detail|impl|internal)::"
    for file in tree.cpp():
        pattern = re.compile(internal if file.path.startswith("tests/") else internal + r"|DebugString\b")
        for number, line in enumerate(file.code(), 1):
            if match := pattern.search(line):
                yield file.path, number, f"`{match[0]}` changes between versions of its library: use the public API"

#!/usr/bin/env bash
# usage: compat_program.sh BIN_DIR TABLE
# Builds a released program with the current client library, and runs compat_test.py with it in PATH as `client`. The name
# of TABLE selects the language: c.txt, go.txt or java.txt. The build commands are here because the tables never change.
set -euo pipefail

usage() {
  echo "usage: compat_program.sh BIN_DIR FOLDER/{c,go,java}.txt" >&2
  exit 2
}
(($# == 2)) || usage
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
export LOCKD_BIN=$1 PYTHONPATH=$root/client/python:$root/tests/support/python PYTHONDONTWRITEBYTECODE=1
release=$(realpath "$(dirname "$2")")
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

case $(basename "$2") in
  c.txt)
    lib=$(realpath "$1/../lib")
    compile=("${CC:-cc}" -std=c99 -Wall -Wextra -pedantic -Werror -pthread "$release/client.c" -L"$lib" "-Wl,-rpath,$lib" -llockd-c)
    "${compile[@]}" -I "$root/client/include" -o "$out/client"
    "${compile[@]}" -I "$release/include" -o "$out/client_with_released_header"
    ;;
  go.txt)
    export GOPROXY=off GOWORK=off GOFLAGS='-buildvcs=false' GOPATH=$root/build/go/path
    if [[ -z ${HOME:-} ]]; then export GOCACHE=${GOCACHE:-$root/build/go/cache}; fi
    cp "$release/client.go" "$out"
    cat >"$out/go.mod" <<EOF
module client
go 1.19
require lockd v0.0.0
$(grep ^require "$root/client/go/go.mod")
replace lockd => "$root/client/go"
replace google.golang.org/protobuf => /usr/share/gocode/src/google.golang.org/protobuf
EOF
    (cd "$out" && go build -o client .)
    ;;
  java.txt)
    export CLASSPATH=$out
    short=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC) # Short-lived JVMs need half the CPU time with these flags.
    javac "${short[@]/#/-J}" --release 17 -encoding UTF-8 -d "$out" "$root"/client/java/src/main/java/lockd/*.java "$release/Client.java"
    printf '#!/bin/sh\nexec java %s Client "$@"\n' "${short[*]}" >"$out/client"
    chmod +x "$out/client"
    ;;
  *) usage ;;
esac
PATH=$out:$PATH "$root/tests/client/compat_test.py" "$2"

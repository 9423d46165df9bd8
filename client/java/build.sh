#!/usr/bin/env bash
# usage: client/java/build.sh
# Builds the Java client without a network, from Debian's packages (tools/install_packages java), into build/java:
#   lockd-client.jar  the library, which needs protobuf-java
#   tools.jar         the conformance adapter and the benchmark
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

protobuf=/usr/share/java/protobuf.jar
if ! command -v javac >/dev/null || [[ ! -f $protobuf ]]; then
  echo "build.sh: the JDK or $protobuf is missing; run tools/install_packages java" >&2
  exit 1
fi

out=build/java
short=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC) # Short-lived JVMs need half the CPU time with these flags.
# compile FOLDER CLASSPATH ARGUMENT... The jars of Debian name optional jars that may be missing, which is a `path` warning.
compile() {
  javac "${short[@]/#/-J}" --release 17 -encoding UTF-8 -Xlint:all,-path -Werror -d "$out/$1" -cp "$2" "${@:3}"
}

rm -rf "$out"
mkdir -p "$out"
compile classes "$protobuf" -Xdoclint:all/protected client/java/src/main/java/lockd/*.java
jar "${short[@]/#/-J}" --create --file "$out/lockd-client.jar" --manifest <(echo "Automatic-Module-Name: lockd") -C "$out/classes" .
compile tools "$out/lockd-client.jar" client/java/benchmarks/*.java tests/conformance/adapters/*.java
jar "${short[@]/#/-J}" --create --file "$out/tools.jar" --manifest <(echo "Class-Path: lockd-client.jar $protobuf") -C "$out/tools" .

#!/usr/bin/env bash
# usage: client/java/build.sh [--docs | --test | --full]
# Builds the Java client without a network, from Debian's packages (tools/install_packages java), into build/java:
#   lockd-client.jar  the library
#   tools.jar         the conformance adapter, the replica of tests/once and the benchmark
# A copy of this folder builds only the library, into its own build/java, and needs only a JDK.
# --docs adds lockd-client-sources.jar and lockd-client-javadoc.jar. --test also runs the tests and the quick conformance
# scenarios. --full runs all scenarios, and installs the client in empty projects, which needs `tools/install_packages maven`.
# The tests use lockd and lockctl in LOCKD_BIN, by default build/release/bin.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
here=$PWD

mode=${1:-}
if [[ $# -gt 1 || ! $mode =~ ^(--docs|--test|--full|)$ ]]; then
  echo "usage: client/java/build.sh [--docs | --test | --full]" >&2
  exit 2
fi
if [[ $here -ef ../../client/java && -d ../../tests/conformance ]]; then
  cd ../..
elif [[ $mode ]]; then
  echo "build.sh: $mode needs a checkout of lockd" >&2
  exit 2
fi
if ! command -v javac >/dev/null; then
  echo "build.sh: javac is missing; install a JDK, or run tools/install_packages java" >&2
  exit 1
fi

out=build/java
short=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC) # Short-lived JVMs need half the CPU time with these flags.
# compile FOLDER CLASSPATH ARGUMENT... The jars of Debian name optional jars that may be missing, which is a `path` warning.
compile() {
  javac "${short[@]/#/-J}" --release 17 -encoding UTF-8 -Xlint:all,-path -Werror -d "$out/$1" -cp "$2" "${@:3}"
}
# pack JAR FOLDER MANIFEST-LINE...
pack() {
  jar "${short[@]/#/-J}" --create --file "$out/$1.jar" --manifest <(printf '%s\n' "${@:3}") -C "$2" . -C "$out" META-INF
}

rm -rf "$out"
install -D -m 644 -t "$out/META-INF" "$here"/{LICENSE,README.md}
version="Implementation-Version: $(sed -n 's|^  <version>\(.*\)</version>$|\1|p' "$here/pom.xml")"
sources=("$here"/src/main/java/lockd/*.java)
compile classes "$out/classes" -Xdoclint:all/protected "${sources[@]}"
pack lockd-client "$out/classes" "$version" "Automatic-Module-Name: lockd"
[[ $PWD != "$here" ]] || exit 0
compile tools "$out/lockd-client.jar" tests/bench/languages/*.java tests/conformance/adapters/*.java tests/once/*.java
pack tools "$out/tools" "Class-Path: lockd-client.jar"
[[ $mode ]] || exit 0

javadoc "${short[@]/#/-J}" -quiet -Werror -notimestamp -encoding UTF-8 -d "$out/javadoc" "${sources[@]}"
pack lockd-client-javadoc "$out/javadoc" "$version"
pack lockd-client-sources "$here/src/main/java" "$version"
[[ $mode != --docs ]] || exit 0

protobuf=/usr/share/java/protobuf.jar
junit=/usr/share/java/junit4.jar
if [[ ! -f $protobuf || ! -f $junit ]]; then
  echo "build.sh: $protobuf or $junit is missing; run tools/install_packages java" >&2
  exit 1
fi
LOCKD_BIN=$(realpath "${LOCKD_BIN:-build/release/bin}")
export LOCKD_BIN PYTHONDONTWRITEBYTECODE=1

libraries=$PWD/$out/lockd-client.jar:$protobuf:$junit
compile tests "$libraries" client/java/src/test/java/lockd/*.java
mapfile -t tests < <(basename -s .java client/java/src/test/java/lockd/*Test.java)
libraries+=:$PWD/$out/tests
(cd client/java && java "${short[@]}" -cp "$libraries" org.junit.runner.JUnitCore "${tests[@]/#/lockd.}")
tests/client/pool/cases_test.py java java "${short[@]}" -cp "$libraries" lockd.PoolAdapter

programs=(Programs)
if [[ $mode == --full ]]; then programs+=(Packages); fi
PYTHONPATH=client/python:tests/support/python /usr/bin/python3 tests/client/java/programs_test.py "${programs[@]}"

scenarios=('exclusion_*' 'cancel*' timed_out_wait operator_unlock_now tls_identities denials endpoints_of_two_clusters
  unfinished_future 'restore*')
if [[ $mode == --full ]]; then scenarios=('*'); fi
tests/conformance/run.py java=tests/conformance/adapters/java.sh python=tests/conformance/adapters/python_blocking.py \
  "${scenarios[@]/#/--scenario=}"

#!/usr/bin/env bash
# Starts JavaAdapter.java, which client/java/build.sh has compiled.
set -euo pipefail
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData \
  -cp "$(dirname "${BASH_SOURCE[0]}")/../../../build/java/tools.jar" JavaAdapter

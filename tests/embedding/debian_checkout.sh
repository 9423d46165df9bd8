#!/usr/bin/env bash
# usage: tests/embedding/debian_checkout.sh
# Runs the two commands of the README on a new Debian system, and prints how long each took.
set -euo pipefail
# shellcheck source=tests/embedding/new_debian.sh
source "$(dirname "${BASH_SOURCE[0]}")/new_debian.sh"

unset LOCKD_WERROR FAILED_TESTS_LOG # the settings of .ci/run, which a user does not have
mkdir "$system/lockd"
cd "$source_root"
git ls-files -z | xargs -0 cp --parents -t "$system/lockd"
time timeout 30m chroot "$system" /lockd/tools/run --demo
time timeout 45m chroot "$system" /lockd/tools/test

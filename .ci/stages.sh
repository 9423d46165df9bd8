# shellcheck shell=bash disable=SC2034,SC2154
# The stages of the default job. Those after `build` use what it has built.
source tests/conformance/adapters/lib.sh

stages=(packages run test build costs e2e unit go java languages credentials names once ends http fencing site faults
  lint model simulation)
# A stage starts after the one before it, unless this table names others. So two rows of stages that mostly wait run side
# by side, and those that only compute use the time that they leave. Stages on the command line run one by one.
after=([go]=costs [faults]='e2e site' [lint]=packages [simulation]='build model')

# The default job leaves these tests to the jobs `simulation`, `installs` and `measurements`.
slow_searches='^(oracle|history|sim|long_time|programs|enumeration)_test/.*Slow|^sim_mutants/'
installations='^embedding(_test)?/'
benchmark_tests='^compare_test'

stage_packages() {
  local group
  for group in ci go java http fencing site; do tools/install_packages "$group"; done
  tools/dev/npm_install
}

stage_run() {
  tools/run --demo
  tools/run --demo --secure
}

stage_test() { counted tools/test; }

stage_build() { build_preset release default_job example_fenced_postgres; }

# The tests that tools/test leaves out: first those with real nodes, which mostly wait, and then the others.
stage_e2e() { tests release -L 'e2e-(slow|extra)' -E "$installations" -j $((cores + 2)); }
stage_unit() {
  renice -n 10 "$BASHPID" >/dev/null # At idle priority, they could exceed their time limits.
  tests release -L 'slow|extra' -LE e2e -E "$slow_searches|$benchmark_tests"
}

stage_go() { tests/client/go/run; }

stage_java() { client/java/build.sh --test; }

stage_http() { tests/client/javascript/run; }

# The code of docs/fencing.md, against PostgreSQL, PgBouncer, MariaDB, SQLite, Redis, a Redis cluster and files.
stage_fencing() {
  python_test tests/fencing/page_test.py
  python_test tests/fencing/django_test.py
}

# The manual's site, with all its links.
stage_site() { /usr/bin/python3 -B tests/docs/site_test.py; }

# Instructions and system calls for a lock, against their budgets. The tests have counted its allocations. It runs
# before the rows start: under strace on a busy machine, replies are late, and clients add pings and dials.
stage_costs() {
  python_test tests/costs/budgets.py Budgets
  PYTHONPATH=$root/tests/conformance python_test tests/costs/blocking_budgets.py
}

# The next six stages use the adapters and replicas that the stages go and java have built.

# Clients of all languages share one counter, and the manual's programs stop on TERM.
stage_languages() {
  test_with_adapters tests/conformance/counter_test.py
  python_test tests/docs/stopping_test.py
}

# Clients of all languages accept the same forms of certificates, keys and access tokens.
stage_credentials() { test_with_adapters tests/conformance/credentials_test.py; }

# Clients fail over while the name server is down.
stage_names() { test_with_adapters tests/conformance/host_names_test.py; }

# Scheduled jobs in all languages.
stage_once() {
  local name
  for name in results clocks periods schedulers year; do python_test "tests/once/${name}_test.py"; done
}

# A sample of the table of how a hold ends, in all interfaces.
stage_ends() { table_of_ends sample; }

# Clients of all languages, lease files and HTTP leases keep their locks under random faults.
random_faults() {
  local leases=tests/conformance/adapters/leases.py
  test_with_adapters tests/conformance/random_faults.py "lease-file=$leases file" "http=$leases http" \
    --logs="build/ci/$step-logs" "$@"
}

# Together, these seeds have every part of the set-up and every kind of fault. With few clients and twice the default
# TTL, a slow machine has seconds to spare. The job `faults` tests the default timing.
stage_faults() {
  local short=(--plain --tls --ttl=20 --holders=1)
  random_faults "${short[@]}" --seed=1889 --episodes=4 --round-trip=100 --nodes=5 --names --clock-steps \
    --route=direct --route=balancer
  random_faults "${short[@]}" --seed=37322 --episodes=3 --connection-limit --route=balancer-only --route=relay
}

# The rest of the stage runs only when a processor would otherwise be idle.
yield_processors() { chrt --idle --pid 0 "$BASHPID"; }

# clang is a tenth faster if malloc asks for huge pages.
with_huge_pages() { GLIBC_TUNABLES=glibc.malloc.hugetlb=1 "$@"; }

stage_lint() {
  yield_processors
  with_huge_pages tools/dev/lint
}

# Spin checks the rules of the lease against all orders of events.
stage_model() {
  yield_processors
  tests/model/check.py
}

# simulate OFFSET COUNT: runs 6 x COUNT seeds with random faults, and COUNT of each further range.
# A range has a billion seeds, and docs/internals/simulator.md describes them.
seed_offsets=900000000
simulate() {
  local range first seeds
  for range in 0 1 2 3 4 5; do
    first=$((range * 1000000000 + $1))
    seeds=$first..$((first + $2 * (range == 0 ? 6 : 1) - 1))
    say "sim --seeds $seeds"
    build/release/bin/sim --seeds "$seeds" --jobs "$cores" | sed -n '1p; /^failed/p'
  done
}

# 22 seeds that follow from the commit, so that a run can be repeated.
stage_simulation() {
  local commit
  commit=$(git rev-parse HEAD)
  yield_processors
  simulate $((16#${commit:0:12} % seed_offsets)) 2
}

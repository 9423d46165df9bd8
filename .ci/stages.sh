# shellcheck shell=bash disable=SC2034,SC2154
# The stages of the default job, in order. Those after `build` use what it has built.
#
# End-to-end tests mostly wait, and leave the processors idle. A stage can therefore have a function prepare_STAGE for work
# that only computes. After the first stage, these functions run in the background at idle priority. Each stage waits for
# its own.
stages=(packages run test build extra costs go java http languages credentials names faults once fencing site mutants simulation model lint asan fuzz)

# These tests run only in the jobs `long` and `searches`.
long_tests='^embedding_test/|\.Slow(FourHundredDays|EveryKindOfFaultIsInjected|NoCrashOfAllNodes)'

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

stage_build() { build_preset release; }

stage_extra() { tests release -L 'slow|extra' -E "$long_tests"; }

python_test() {
  LOCKD_BIN=$root/build/release/bin PYTHONPATH=$root/client/python:$root/tests/support/python${PYTHONPATH:+:$PYTHONPATH} \
    /usr/bin/python3 -B "$@"
}

# Instructions and system calls for a lock, against their budgets. The tests have counted its allocations.
stage_costs() {
  python_test tests/costs/budgets.py
  PYTHONPATH=$root/tests/conformance python_test tests/costs/blocking_budgets.py
}

stage_go() { tests/client/go/run; }

stage_java() { client/java/build.sh --test; }

stage_http() { tests/client/javascript/run; }

# Runs a test with the conformance adapters of all languages. The stages go and java have built theirs.
test_with_adapters() {
  local adapters=tests/conformance/adapters
  python_test "$1" cpp=build/release/bin/conformance_cpp_blocking \
    "c=$adapters/c_ffi.py build/release/lib/liblockd-c.so" python=$adapters/python_blocking.py lockctl=$adapters/lockctl.py \
    "javascript=node $adapters/javascript.mjs" go=build/go/bin/conformance_go java=$adapters/java.sh "${@:2}"
}

# Scheduled jobs in all languages. The stages go and java have built their replicas.
stage_once() {
  local name
  for name in results periods schedulers year; do python_test "tests/once/${name}_test.py"; done
}

# Clients of all languages share one counter.
stage_languages() { test_with_adapters tests/conformance/counter_test.py; }

# Clients of all languages accept the same forms of certificates, keys and access tokens.
stage_credentials() { test_with_adapters tests/conformance/credentials_test.py; }

# Clients fail over while the name server is down.
stage_names() { test_with_adapters tests/conformance/host_names_test.py; }

# Clients of all languages, lease files and HTTP leases keep their locks under random faults.
random_faults() {
  local leases=tests/conformance/adapters/leases.py
  test_with_adapters tests/conformance/random_faults.py "lease-file=$leases file" "http=$leases http" \
    --logs="build/ci/$step-logs" "$@"
}

# Together, these seeds have every part of the set-up and every kind of fault. With few clients and twice the default
# TTL, a slow machine has seconds to spare. The jobs faults and balancer test the default timing.
stage_faults() {
  local short=(--plain --tls --ttl=20 --holders=1)
  random_faults "${short[@]}" --seed=1889 --episodes=4 --round-trip=100 --nodes=5 --names --clock-steps \
    --route=direct --route=balancer
  random_faults "${short[@]}" --seed=37322 --episodes=3 --connection-limit --route=balancer-only --route=relay
}

# The code of docs/fencing.md, against PostgreSQL, PgBouncer, MariaDB, SQLite, Redis, a Redis cluster and files.
stage_fencing() {
  build_preset release example_fenced_file example_fenced_postgres
  python_test tests/fencing/page_test.py
  python_test tests/fencing/django_test.py
}

# The manual's site, with all its links.
stage_site() { /usr/bin/python3 -B tests/docs/site_test.py; }

# Bugs put back into the product, one at a time: random simulation finds each.
stage_mutants() { grep -v '^#' tests/sim/mutants/quick.txt | xargs -n 1 -P "$cores" build/release/bin/sim_mutants --mutation; }

# Spin checks the rules of the lease against all orders of events.
prepare_model() { tests/model/check.py; }
stage_model() { :; }

# clang is a tenth faster if malloc asks for huge pages.
with_huge_pages() { GLIBC_TUNABLES=glibc.malloc.hugetlb=1 "$@"; }

prepare_lint() { with_huge_pages tools/dev/lint; }
stage_lint() { :; }

# AddressSanitizer and UndefinedBehaviorSanitizer. The compiler is clang, which adds -Wthread-safety and a second set of
# warnings. The fuzzers use the same build.
# The jobs asan, asan_sim and asan_e2e have the other test programs and the scripts.
prepare_asan() { with_huge_pages build_preset asan-quick fast_tests client_asio_test client_cluster_test net_test fuzzers; }
stage_asan() {
  tests asan-quick -LE 'slow|hygiene|fuzz|search' -E '_NOT_BUILT$|^(docs|python|tools|client|programs|e2e|http_api|compat_client.*)/'
}

stage_fuzz() { tests asan-quick -L '^fuzz$'; }

# What a simulated second costs, all checks on. In instructions: in seconds, machines of one kind differ by a factor of
# two, which hides a simulator that has become slower and blames one that has not.
simulation_is_fast() {
  rm -rf build/ci/speed
  mkdir build/ci/speed
  valgrind --quiet --tool=cachegrind --cache-sim=no --cachegrind-out-file=build/ci/speed/%p.out \
    build/release/bin/sim --seeds 1..3 --jobs 1 --json >build/ci/speed/sim.json
  python3 - build/ci/speed/sim.json build/ci/speed/*.out <<'EOF'
import json, sys
seconds = json.load(open(sys.argv[1]))["simulated_hours"] * 3600
millions = sum(int(open(name).read().split("\nsummary:")[1]) for name in sys.argv[2:]) / 1e6 / seconds
print(f"{millions:.1f} million instructions a simulated second")
assert millions > 1, "the process that simulates was not counted"
assert millions <= 40, "more than 40 million: the simulator or the product has become slower"
EOF
}

# simulate FIRST_SEED LAST_SEED [FLAG...]: fails after a violation, or if the seeds were too short or had too few faults.
simulate() {
  build/release/bin/sim --seeds "$1..$2" --jobs "$cores" --json "${@:3}" >build/ci/sim.json
  python3 - $(($2 - $1 + 1)) build/ci/sim.json <<'EOF'
import json, sys
seeds, it = int(sys.argv[1]), json.load(open(sys.argv[2]))
hours, speed = it["simulated_hours"], it["simulated_hours"] * 3600 / it["cpu_s"]
print(f"{it['seeds']} seeds, {hours:.1f} simulated hours, {speed:.0f} times real time on a core, "
      f"{it['operations'] / hours / 3600:.1f} operations a second, "
      f"{len(it['faults'])} kinds of faults, {len(it['marks'])} marks")
assert it["violations"] == 0 and it["seeds"] == seeds
assert len(it["faults"]) >= 40
assert hours >= 100 * seeds / 2000, "too few simulated hours"
EOF
}

prepare_simulation() {
  await_stage build
  simulation_is_fast
  simulate 1 "${LOCKD_CI_SIM_SEEDS:-200}" --coverage
}
stage_simulation() { :; }

# shellcheck shell=bash disable=SC2034,SC2154
# The jobs of .ci/run. Each job, and each of its parts, installs and builds what it needs.
release_jobs=(simulation asan tsan faults languages upgrades)
packaging_jobs=(installs newest versions debian12 debian13 debian downloads systemd kubernetes browser workflow)
other_jobs=(measurements)
parts=([simulation]='seeds slow_tests coverage mutants instructions' [asan]='asan_tests fuzz'
  [faults]='random_faults bank overload' [languages]='ends tls go java http python fencing'
  [upgrades]='rolling previous_manual')

# build PRESET [TARGET...]
build() {
  tools/install_packages ci
  with_huge_pages build_preset "$@"
}
build_programs() { build release lockd lockctl lockbench wal_dump "$@"; }

# conda FOLDER PACKAGE...: installs programs from conda-forge into build/FOLDER.
conda() {
  command -v micromamba >/dev/null || die 2 "micromamba is missing; it installs ${*:2} from conda-forge"
  micromamba create --quiet --yes --prefix "$root/build/$1" --override-channels --channel conda-forge "${@:2}"
}

# search FUNCTION: calls it with fresh seeds until it fails or the time is up. The last round is finished.
search() {
  local seed=$((SRANDOM % seed_offsets)) end=$((SECONDS + 60 * search_minutes))
  while ((SECONDS < end)); do
    "$1" "$seed"
    seed=$((seed + 10001)) # A round may use the 10,000 seeds that follow its own.
  done
}

job_default() { counted .ci/run; }

# ---- the release check ----

fresh_searches='^oracle_test/OracleSlow|\.SlowNoCrashOfAllNodes|^programs_test/.*Slow'
try_seeds() {
  simulate "$1" 16
  say "SEARCH_SEED=$1 ctest --test-dir build/release -R '$fresh_searches'"
  SEARCH_SEED=$1 tests release -R "$fresh_searches"
  ((failed == 0))
}
job_seeds() {
  build release sim oracle_test enumeration_test programs_test
  search try_seeds
}

# With their fixed seeds. Those of programs_test are the control run of its mutants.
job_slow_tests() {
  build release
  tests release -R "$slow_searches"
  LOCKD_FIRST_SEED=$SRANDOM LOCKD_SEED_COUNT=200 build/release/bin/client_groups_test --gtest_filter='ShardSearch.*'
}

# The simulator's seeds are long enough, inject every kind of fault, and reach every marked path.
job_coverage() {
  build release sim
  build/release/bin/sim --seeds 1..200 --jobs "$cores" --json --coverage >build/ci/sim.json
  python3 - build/ci/sim.json <<'EOF'
import json, sys
it = json.load(open(sys.argv[1]))
print(f"{it['seeds']} seeds, {it['simulated_hours']:.1f} simulated hours, {len(it['faults'])} kinds of faults, {len(it['marks'])} marks")
assert it["seeds"] == 200 and len(it["faults"]) >= 40
assert it["simulated_hours"] >= 10, "too few simulated hours"
EOF
}

# Bugs put back into the product, one at a time: random simulation finds each.
job_mutants() {
  build release sim_mutants
  build/release/bin/sim_mutants --all --jobs "$cores"
}

# The instructions of a loop iteration with the worst inputs, and those of a simulated second.
job_instructions() {
  build_programs costs_test sim
  python_test tests/costs/budgets.py WorstInputs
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

# AddressSanitizer and UndefinedBehaviorSanitizer, for the tests that are not slow. The fuzzers get fixed inputs here.
job_asan_tests() {
  build asan short_tests fuzzers
  tests asan -L 'unit|scenario|sim|e2e|fuzz' -LE slow -E '_NOT_BUILT$' --timeout 900
}

job_fuzz() {
  build asan fuzzers
  local seconds
  seconds=$((60 * search_minutes * cores / $(grep -c '^lockd_fuzzer(' tests/fuzz/CMakeLists.txt)))
  LOCKD_FUZZ_SECONDS=$seconds tests asan -L '^fuzz$' --timeout $((seconds + 300))
}

job_tsan() {
  build tsan threaded_tests lockbench wal_dump
  TSAN_OPTIONS="suppressions='$root/tests/support/tsan_suppressions.txt'" \
    tests tsan -L 'unit|scenario|e2e' -LE slow -E '_NOT_BUILT$'
}

# Rounds with TLS and default timing. Five of seven force one part of the set-up. In the others, no holder behind HAProxy
# may lose its lock in a failure of any kind. With more routes at once, two cores cannot finish the handshakes in time.
try_faults() {
  local routes=(direct relay balancer balancer-only)
  local mixed="--episodes=5 --holders=1 --route=${routes[$1 % 4]} --route=${routes[($1 + 1) % 4]}"
  local rounds=("$mixed "{--round-trip=100,--names,--nodes=5,--clock-steps,--connection-limit}
    "--each=1 --holders=2 --route="{balancer,balancer-only})
  local flags
  read -ra flags <<<"${rounds[$1 % 7]}"
  random_faults --seed="$1" --tls --logs="build/ci/$step-logs/$1" "${flags[@]}"
}
job_random_faults() {
  build_adapters
  search try_faults
}

# Workers of all languages move money in PostgreSQL, while they are paused and nodes fail. It ignores the time limit: its
# check for leaks needs some minutes for the runtimes to warm up.
job_bank() {
  tools/install_packages fencing
  build_adapters
  PYTHONPATH=$root/tests/conformance test_with_adapters tests/fencing/bank_test.py
}

# 10,000 sessions with TLS and standby connections lose their leader, and none loses its lock. Prints how long it took.
# Neither does any of 800 with default settings. Prints their handshakes.
# Holders also keep their leases while the HTTP API is overloaded.
job_overload() {
  build_programs operations_test
  export OPENSSL_CONF=/dev/null # OpenSSL's stock settings; the machine's own can prefer a slower key exchange.
  unshare --net tests/bench/failover/handshakes.py build/release/bin
  LOCKD_CROWD=10000 build/release/bin/operations_test --gtest_filter='SecureCrowd.WithStandbys*'
  tests/bench/languages/overload.py build/release/bin
}

# The whole table of how a hold ends, and its sample with TLS behind HAProxy.
job_ends() {
  build_adapters
  table_of_ends all
  OPENSSL_CONF=/dev/null table_of_ends sample --balancer # See job_overload.
}

# The whole conformance suite with TLS in every cluster, directly and behind HAProxy.
job_tls() {
  build_adapters
  local adapters=tests/conformance/adapters route
  for route in --tls --balancer; do
    OPENSSL_CONF=/dev/null python_test tests/conformance/run.py "$route" cpp=build/release/bin/conformance_cpp_blocking \
      python=$adapters/python_blocking.py asyncio=$adapters/python_asyncio.py go=build/go/bin/conformance_go java=$adapters/java.sh
  done
}

# spares NAME=COMMAND...: the scenarios of spare connections. The default job tests C++, lockctl and blocking Python.
spares() { python_test tests/conformance/spares_test.py "$@"; }

# feature_costs INTERFACE: its budgets for round trips, commits and handshakes. The default job tests C++, C, Python and lockctl.
feature_costs() {
  build_programs request_shim
  python_test tests/bench/features/feature_costs_test.py build/release/bin --interface="$1"
}

# These three run the whole conformance suite.
job_go() {
  tools/install_packages go
  build_programs
  LOCKD_FUZZ_SECONDS=$((3 * search_minutes)) tests/client/go/run build conformance install platforms fuzz
  spares go=build/go/bin/conformance_go
  feature_costs go
  # Debian's Go does not compile the code for newer versions.
  conda newest-go go-nocgo
  PATH=$root/build/newest-go/bin:$PATH CGO_ENABLED=0 tests/client/go/run go test -count=1 -parallel=4 .
}

job_java() {
  tools/install_packages maven
  tools/install_packages java
  build_programs
  client/java/build.sh --full
  spares java=tests/conformance/adapters/java.sh
  feature_costs java
  # Debian's JDK has no virtual threads.
  conda jdk openjdk=21.0.10
  build/jdk/bin/java -cp build/java/tools.jar:build/java/tests:/usr/share/java/junit4.jar org.junit.runner.JUnitCore lockd.CostsTest
  conda newest-jdk openjdk
  python_test tests/client/java/programs_test.py NewestJdk
}

job_http() {
  tools/install_packages http
  build_programs
  tests/client/javascript/run conformance
  feature_costs javascript
  tests/client/javascript/run nginx
  tests/client/javascript/run haproxy
  tests/client/javascript/run newest
  tests/client/javascript/run next
}

# The Python client under Celery and gunicorn, and on the newest interpreter. Also the spares of the other adapters in Python.
job_python() {
  command -v micromamba >/dev/null || die 2 "micromamba is missing; it installs Python from conda-forge"
  tools/install_packages python
  build_programs lockd_c_library
  spares asyncio=tests/conformance/adapters/python_asyncio.py 'c=tests/conformance/adapters/c_ffi.py build/release/lib/liblockd-c.so'
  python_test tests/conformance/broken_spares_test.py
  python_test tests/client/python/hosts_test.py
  LOCKD_BIN=$root/build/release/bin tests/client/python/newest_python.sh
}

# The code of docs/fencing.md, against MySQL and MinIO. Debian has neither, and its boto3 lacks conditional writes.
# It also tries every pause behind PgBouncer.
job_fencing() {
  tools/install_packages fencing
  build_programs
  conda fencing minio-server=2025.01.20.14.49.07 mysql-server=9.6.0 boto3=1.43.107 python=3.11
  PYTHONPATH=$root/build/fencing/lib/python3.11/site-packages python_test tests/fencing/page_test.py \
    MySqlTest MySqlOrmTest S3Test PgBouncerPausesTest
}

# The release from which users upgrade to today's version. docs/internals/releasing.md says when it changes.
previous_release=6ff508b5

# Unpacks that release into build/ci/COMMIT, and builds these targets there.
build_previous_release() {
  export LOCKD_PREVIOUS_TREE=$root/build/ci/$previous_release
  git cat-file -e "$previous_release^{commit}" ||
    die 2 "the commit $previous_release is missing; in a shallow clone, run git fetch --unshallow"
  mkdir -p "$LOCKD_PREVIOUS_TREE"
  git archive $previous_release | tar -x -C "$LOCKD_PREVIOUS_TREE"
  (cd "$LOCKD_PREVIOUS_TREE" && tools/install_packages build && build_preset release "$@")
}

# Nodes and clients of the previous release work beside today's.
job_rolling() {
  tools/install_packages http # HAProxy
  build_previous_release lockd lockctl
  build_programs
  python_test tests/e2e/rolling_upgrade_test.py
}

# The examples of the previous release's manual work with today's programs, libraries and clients.
job_previous_manual() {
  local group
  for group in go java http python fencing; do tools/install_packages "$group"; done
  tools/dev/npm_install
  build_previous_release lockd_c_library
  build_programs lockd_c_library lockd_client_library lockd_testing_library
  client/java/build.sh
  python_test tests/upgrades/examples_test.py
}

# ---- packaging ----

# `cmake --install`, and projects that use the installed libraries or include lockd's sources.
job_installs() {
  build_programs embedding_test lockd_c_library
  tests release -R "$installations"
}

job_newest() {
  tools/install_packages ci
  counted tests/embedding/newest_toolchain.sh
}

# Programs with the newest Boost, Abseil and protobuf use the packaged C library, and fail to link the C++ library.
job_versions() {
  build release lockd lockctl lockd_client_library lockd_c_packaged
  tests/embedding/newest_toolchain.sh lockd_c_library # also installs those versions
  PACKAGED=1 OTHER_PREFIX=${XDG_CACHE_HOME:-${HOME:-$root/build}/.cache}/lockd/newest-toolchain \
    python_test tests/client/c/library_test.py
}

# The two commands of the README, on an empty system.
try_checkout() {
  tools/install_packages ci
  LOCKD_DEBIAN_SUITE=$1 tests/embedding/debian_checkout.sh
}
job_debian12() { try_checkout bookworm; }
job_debian13() { try_checkout trixie; }

# Builds the Debian packages, and installs them on empty systems.
job_debian() {
  tools/install_packages lintian
  tools/release debian
  tests/embedding/debian_packages.sh
}

# Builds the other downloads and the container image, installs each, and takes a lock with it.
job_downloads() {
  tools/install_packages ci
  tools/install_packages maven
  tools/release python javascript java x86_64 aarch64
  unshare --net /usr/bin/python3 -B tests/embedding/release_test.py
  tools/install_packages image
  tests/embedding/containers.sh
}

# The Debian package, its units and the operators' pages, on hosts that systemd boots.
job_systemd() {
  tools/install_packages ci
  tools/install_packages hosts
  tests/deployment/systemd
}

# The image, the manifests and their page, under a kubelet.
job_kubernetes() {
  local group
  for group in ci hosts image; do tools/install_packages "$group"; done
  tools/release x86_64
  tests/deployment/kubernetes
}

# The web UI in Chromium. To keep screenshots, set SCREENSHOTS to a folder.
job_browser() {
  tools/install_packages browser
  build_programs
  python_test tests/server/http/page/web_ui_test.py
}

job_workflow() {
  conda actionlint actionlint=1.7.12
  build/actionlint/bin/actionlint
}

# ---- measurements ----

# Each benchmark still starts and reports. tests/bench/README.md has the commands for real measurements.
job_measurements() {
  local group bin=build/release/bin
  for group in compare valkey postgresql go java; do tools/install_packages "$group"; done
  build_programs lockbench-compare compare_test state_bench cached_lock_bench shard_member
  tests release -R "$benchmark_tests"
  $bin/state_bench --benchmark_list_tests
  $bin/cached_lock_bench --benchmark_min_time=0.01
  tests/bench/compare/tests/resume.sh $bin
  tests/bench/compare/tests/profiles.sh $bin
  tests/bench/compare/tests/figures.sh $bin
  tests/bench/shards/measure.py $bin --rounds=1 --shards=64
  build_adapters
  build_programs conformance_cpp_optimized request_shim
  tests/bench/features/matrix.py $bin --small --seconds=0.05 --feature=cycle --feature=list
  tests/bench/languages/compare.py $bin --rounds=1 --waiters=500 --java-warmup=1
  unshare --net tests/bench/failover/measure.py $bin --kills=1 --case=fast
  unshare --net tests/bench/failover/survivors.py $bin --jobs=5 --failure=kill
  unshare --net tests/bench/failover/idle_jobs.py $bin --jobs=5 --rounds=1 --seconds=1
  unshare --net tests/bench/failover/far_member.py $bin --locks=10000 --rate=1000
  unshare --net tests/bench/failover/neighbours.py $bin --seconds=1 --mbits=0
  unshare --net tests/bench/failover/relay_costs.py $bin --rounds=1 --seconds=1
  tests/bench/failover/pauses.sh --each=1 --failure='crash of the leader'
  tools/release x86_64
  tests/bench/static_speed.sh --rounds 1
}

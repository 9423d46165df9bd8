# shellcheck shell=bash disable=SC2034,SC2154
# The jobs of `.ci/run --full`. Each installs and builds what it needs. Split a job before it takes an hour on two cores.
jobs=(default long searches mutants simulation simulation2 simulation3 simulation4 hashes
  asan asan_sim asan_e2e tsan fuzz analyzer analyzer_tests analyzer_client_tests workflow
  go java http python fencing bank faults balancer upgrades browser compare failover pauses lasting overload systemd kubernetes
  checkout alone newest versions debian debian12 debian13 release)

# build PRESET [TARGET...]
build() {
  tools/install_packages ci
  with_huge_pages build_preset "$@"
}
build_programs() { build release lockd lockctl lockbench wal_dump "$@"; }

job_default() { counted .ci/run; }

job_long() {
  build release
  tests release -R "$long_tests" -L e2e
}

# The slow tests that need no processes, with four times as many seeds.
job_searches() {
  build release
  FULL_SEARCH=1 tests release -L '(unit|scenario|sim)-slow'
}

job_mutants() {
  build release sim_mutants
  build/release/bin/sim_mutants --all --jobs "$cores"
}

# simulate_fresh BASE COUNT: runs COUNT seeds above BASE, at most 1,000, that no other day has.
simulate_fresh() {
  local first=$(($1 + 10#$(date -u +%y%j) * 1000))
  local seeds=$first..$((first + $2 - 1))
  say "today's seeds: sim --seeds $seeds"
  build/release/bin/sim --seeds "$seeds" --jobs "$cores"
}

# build_and_simulate FIRST_SEED LAST_SEED [FLAG...]
build_and_simulate() {
  build release sim
  simulate "$@"
  simulate_fresh $((100000000 + $1 / 4)) 125
}
job_simulation() { build_and_simulate 1 "${LOCKD_CI_SIM_SEEDS:-500}" --coverage; }
job_simulation2() { build_and_simulate 501 1000; }
job_simulation3() { build_and_simulate 1001 1500; }
job_simulation4() { build_and_simulate 1501 2000; }

job_hashes() {
  build release sim
  tests/sim/event_hashes.sh build/release/bin
}

# sanitize PRESET TARGET LABELS: repeats the tests with these labels that are not slow.
sanitize() {
  build "$1" "$2" lockbench wal_dump
  tests "$1" -L "$3" -LE slow -E '_NOT_BUILT$'
}
job_asan() { sanitize asan short_tests 'unit|scenario'; }
job_asan_sim() { sanitize asan short_tests sim; }
job_asan_e2e() { sanitize asan short_tests e2e; }
job_tsan() {
  export TSAN_OPTIONS="suppressions='$root/tests/support/tsan_suppressions.txt'"
  sanitize tsan threaded_tests 'unit|scenario|e2e'
}

job_fuzz() {
  build asan fuzzers
  LOCKD_FUZZ_SECONDS=${LOCKD_FUZZ_SECONDS:-60} tests asan -L '^fuzz$'
}

analyze() {
  tools/install_packages ci
  with_huge_pages tools/dev/lint --analyzer --only "$1"
}
job_analyzer() { analyze '(?!tests/)|tests/bench/'; }
job_analyzer_tests() { analyze 'tests/(?!bench/|client/)'; }
job_analyzer_client_tests() { analyze tests/client/; }

job_workflow() {
  command -v micromamba >/dev/null || die 2 "micromamba is missing; it installs actionlint from conda-forge"
  micromamba create --quiet --yes --prefix "$root/build/actionlint" --override-channels --channel conda-forge actionlint=1.7.12
  build/actionlint/bin/actionlint
}

# These three run the whole conformance suite.
job_go() {
  tools/install_packages go
  build_programs
  LOCKD_FUZZ_SECONDS=${LOCKD_FUZZ_SECONDS:-60} tests/client/go/run build conformance install platforms fuzz
}

job_java() {
  tools/install_packages maven
  tools/install_packages java
  build_programs
  client/java/build.sh --full
  # Debian's JDK has no virtual threads.
  command -v micromamba >/dev/null || die 2 "micromamba is missing; it installs a newer JDK from conda-forge"
  micromamba create --quiet --yes --prefix "$root/build/jdk" --override-channels --channel conda-forge openjdk=21.0.10
  build/jdk/bin/java -cp build/java/tools.jar:build/java/tests:/usr/share/java/junit4.jar org.junit.runner.JUnitCore lockd.CostsTest
  micromamba create --quiet --yes --prefix "$root/build/newest-jdk" --override-channels --channel conda-forge openjdk
  python_test tests/client/java/programs_test.py NewestJdk
}

job_http() {
  tools/install_packages http
  build_programs
  tests/client/javascript/run conformance
  tests/client/javascript/run nginx
  tests/client/javascript/run haproxy
  tests/client/javascript/run newest
  tests/client/javascript/run next
}

# The Python client under Celery and gunicorn, and on the newest interpreter.
job_python() {
  command -v micromamba >/dev/null || die 2 "micromamba is missing; it installs Python from conda-forge"
  tools/install_packages python
  build_programs
  python_test tests/client/python/hosts_test.py
  LOCKD_BIN=$root/build/release/bin tests/client/python/newest_python.sh
}

# The code of docs/fencing.md, against MySQL and MinIO. Debian has neither, and its boto3 lacks conditional writes.
# It also tries every pause behind PgBouncer.
job_fencing() {
  command -v micromamba >/dev/null || die 2 "micromamba is missing; it installs MySQL, MinIO and boto3 from conda-forge"
  tools/install_packages fencing
  build_programs
  micromamba create --quiet --yes --prefix "$root/build/fencing" --override-channels --channel conda-forge \
    minio-server=2025.01.20.14.49.07 mysql-server=9.6.0 boto3=1.43.107 python=3.11
  PYTHONPATH=$root/build/fencing/lib/python3.11/site-packages python_test tests/fencing/page_test.py \
    MySqlTest MySqlOrmTest S3Test PgBouncerPausesTest
}

build_adapters() {
  stage_packages
  build_programs conformance_cpp_blocking lockd_c_library clock_shim disk_shim
  tests/client/go/run build
  client/java/build.sh
}

# Workers of all languages move money in PostgreSQL for ten minutes, while they are paused and nodes fail.
job_bank() {
  build_adapters
  PYTHONPATH=$root/tests/conformance test_with_adapters tests/fencing/bank_test.py
}

# The random fault test for ten minutes, with other seeds each day. Each run forces one part of its set-up.
job_faults() {
  build_adapters
  local part seed status=0 routes=(direct relay balancer balancer-only)
  seed=$(date -u +%Y%m%d)0
  for part in --round-trip=100 --names --nodes=5 --clock-steps --connection-limit; do
    # Two routes have 54 clients. With all four, two cores cannot finish the handshakes that follow a freeze in time.
    random_faults --seed=$((++seed)) --episodes=5 --holders=1 --tls "$part" --logs="build/ci/$step-logs/$seed" \
      --route="${routes[(seed + 1) % 4]}" --route="${routes[(seed + 2) % 4]}" || status=1
  done
  return "$status"
}

# Behind HAProxy, no holder loses its lock in 20 failures of each kind. With waiters and contenders, a route has 36 clients.
# They share two cores with the nodes, and the handshakes of both routes together take all the time that a silence leaves.
job_balancer() {
  build_adapters
  local route status=0
  for route in balancer-only balancer; do
    random_faults --tls --each=10 --holders=2 --route="$route" --logs="build/ci/$step-logs/$route" || status=1
  done
  return "$status"
}

# Prints the pause that each failure causes, for docs/reference/operations.md.
job_pauses() {
  build_adapters
  test_with_adapters tests/conformance/random_faults.py --each=5 --pauses --route=direct --route=balancer
}

# Tests against the real programs of version 0.2.0. In the default job, a lower feature level stands in for them.
job_upgrades() {
  local source=$root/build/ci/0.2.0
  build_programs
  mkdir -p "$source"
  git archive 0b1cdbd | tar -x -C "$source"
  (cd "$source" && tools/install_packages build && build_preset release lockd lockctl)
  export LOCKD_RELEASED_BIN=$source/build/release/bin
  tests release -R '^(e2e/large_policy|e2e/repair|tools/lease)$'
  python_test tests/e2e/released_nodes_test.py
}

# The web UI in Chromium. To keep screenshots, set SCREENSHOTS to a folder.
job_browser() {
  tools/install_packages browser
  build_programs
  python_test tests/server/http/page/web_ui_test.py
}

job_compare() {
  local group
  for group in compare valkey postgresql go java; do tools/install_packages "$group"; done
  build_programs lockbench-compare
  tests/bench/compare/tests/resume.sh build/release/bin
  tests/bench/compare/tests/profiles.sh build/release/bin
  tests/bench/compare/tests/figures.sh build/release/bin
  tests/bench/languages/compare.py build/release/bin --rounds=1 --waiters=500 --java-warmup=1
}

# Prints how soon lockd and etcd grant again with slow disks, slow links or a starved leader, and how fast
# a distant member catches up.
job_failover() {
  tools/install_packages compare
  build_programs
  unshare --net tests/bench/failover/measure.py build/release/bin
  unshare --net tests/bench/failover/far_member.py build/release/bin
}

# Progress during faults that do not heal, no loss from a single fault, and no lock without a holder.
job_lasting() {
  build release sim
  local base
  for base in 1000000000 2000000000 4000000000; do
    build/release/bin/sim --seeds "$base..$((base + 299))" --jobs "$cores"
    simulate_fresh "$base" 200
  done
}

# 10,000 sessions with TLS and standby connections lose their leader, and none loses its lock. Prints how long it took.
# Neither does any of 800 with default settings. Prints their handshakes.
# Holders also keep their leases while the HTTP API is overloaded.
job_overload() {
  build_programs operations_test
  unshare --net tests/bench/failover/handshakes.py build/release/bin
  LOCKD_CROWD=10000 build/release/bin/operations_test --gtest_filter='SecureCrowd.WithStandbys*'
  tests/bench/languages/overload.py build/release/bin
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

# Another checkout of the same files, in another folder, compiles next to nothing: the compiler cache has it.
job_checkout() {
  local copy=$root/build/ci/checkout/elsewhere
  build release
  rm -rf "$copy"
  mkdir -p "$copy"
  tar -c --exclude=./build --exclude=./.git . | tar -x -C "$copy"
  (
    cd "$copy" || exit
    export CCACHE_STATSLOG=$copy/ccache.log
    build_preset release
  )
  CCACHE_STATSLOG=$copy/ccache.log ccache --show-log-stats
  python3 - "$copy/ccache.log" <<'EOF'
import sys
results = [line.strip() for line in open(sys.argv[1]) if not line.startswith("#")]
hits = sum(result in ("direct_cache_hit", "preprocessed_cache_hit") for result in results)
misses = results.count("cache_miss")
assert hits + misses >= 50 and hits >= 0.95 * (hits + misses), f"{hits} hits, {misses} misses"
EOF
  rm -rf "$copy"
}

# No file lives on what another one includes before it: the preset dev has no batches. To find that out, the
# compiler need not make code, which is most of its time. Some files wait for a library or a program: nothing is
# there to link, so that step does nothing.
job_alone() {
  tools/install_packages ci
  cmake --preset dev -B build/alone -DCMAKE_CXX_FLAGS_DEBUG=-fsyntax-only \
    -DCMAKE_CXX_CREATE_STATIC_LIBRARY=true -DCMAKE_CXX_LINK_EXECUTABLE=true >build/configure-alone.log
  ninja -C build/alone -t targets all | sed -n 's/\.o: CXX_COMPILER.*/.o/p' | xargs ninja -C build/alone -j "$cores" -k 0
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

# The part of a release that would take the job `release` past an hour.
job_debian() {
  tools/install_packages lintian
  tools/release debian
  tests/embedding/debian_packages.sh
}
# The two commands of the README, on an empty system.
try_checkout() {
  tools/install_packages ci
  LOCKD_DEBIAN_SUITE=$1 tests/embedding/debian_checkout.sh
}
job_debian12() { try_checkout bookworm; }
job_debian13() { try_checkout trixie; }

# Builds the other downloads and the container image, installs each, and takes a lock with it.
job_release() {
  tools/install_packages ci
  tools/install_packages maven
  tools/release python javascript java x86_64 aarch64
  unshare --net /usr/bin/python3 -B tests/embedding/release_test.py
  tools/install_packages image
  tests/embedding/containers.sh
}

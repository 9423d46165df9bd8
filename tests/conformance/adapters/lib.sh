# shellcheck shell=bash disable=SC2154
# Runs Python tests against the release build, and with the adapters of all languages. Source it after tools/lib.sh.

python_test() {
  LOCKD_BIN=$root/build/release/bin PYTHONPATH=$root/client/python:$root/tests/support/python${PYTHONPATH:+:$PYTHONPATH} \
    /usr/bin/python3 -B "$@"
}

build_adapters() {
  local group
  for group in test go java http; do tools/install_packages "$group"; done
  tools/dev/npm_install
  build_preset release lockd lockctl conformance_cpp_blocking lockd_c_library clock_shim disk_shim
  tests/client/go/run build
  client/java/build.sh
}

# test_with_adapters SCRIPT [ARGUMENT...]
test_with_adapters() {
  local adapters=tests/conformance/adapters
  python_test "$1" cpp=build/release/bin/conformance_cpp_blocking \
    "c=$adapters/c_ffi.py build/release/lib/liblockd-c.so" python=$adapters/python_blocking.py lockctl=$adapters/lockctl.py \
    "javascript=node $adapters/javascript.mjs" go=build/go/bin/conformance_go java=$adapters/java.sh "${@:2}"
}

# table_of_ends all|sample [ARGUMENT...]
table_of_ends() {
  local adapters=tests/conformance/adapters cpp=build/release/bin/conformance_cpp_blocking
  test_with_adapters tests/conformance/run.py "blocking=$cpp acquire" "async=$cpp async" asyncio=$adapters/python_asyncio.py \
    "lease-file=$adapters/leases.py file" "http=$adapters/leases.py http" --table "$@"
}

# Options, compiler settings, packages, and the functions with which each folder declares its targets.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

# Part of somebody else's project (add_subdirectory, FetchContent): the client library and no more.
option(LOCKD_BUILD_PROGRAMS "Build lockd, lockctl and the other programs" ${PROJECT_IS_TOP_LEVEL})
option(LOCKD_BUILD_TESTS "Build the tests, the simulator and the benchmarks, if GoogleTest is installed" ${PROJECT_IS_TOP_LEVEL})
option(LOCKD_INSTALL "Generate rules for cmake --install and cpack" ${PROJECT_IS_TOP_LEVEL})
if(LOCKD_BUILD_TESTS)
  set(LOCKD_BUILD_PROGRAMS ON)
endif()
option(LOCKD_CHECK_HEADERS "Compile each header alone (target check_headers)" OFF)
option(LOCKD_WERROR "Treat warnings as errors" OFF)
option(LOCKD_BATCHES "Compile several sources of a library as one unit, which takes a quarter of the time" ON)
option(LOCKD_LINK_ARCHIVES "Link the C++ libraries into the programs, if Abseil and protobuf have static libraries" ON)
option(LOCKD_STATIC "Link the programs statically, as tools/release does" OFF)
option(LOCKD_FUZZ "Build the fuzz targets (clang only)" OFF)
set(LOCKD_SANITIZE "" CACHE STRING "Sanitizers of the whole build: address;undefined or thread")

# Checkouts in different folders share the compiler cache: paths below the checkout are made relative
# before hashing, and the binaries say `consensus/raft/raft.cc`, wherever they were built. Its depend mode
# saves a run of the preprocessor for each file that it does not know.
find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM AND PROJECT_IS_TOP_LEVEL)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env
    CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=true CCACHE_DEPEND=true ${CCACHE_PROGRAM})
endif()

# What a program of another project links must be known there too.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)
find_package(Threads REQUIRED)
find_package(absl REQUIRED)
# Since version 22, protobuf links Abseil, which only its own configuration knows. Debian's 3.21 has none. A project that
# includes lockd may have found protobuf already, and the two ways cannot be mixed.
if(NOT TARGET protobuf::libprotobuf)
  find_package(Protobuf CONFIG QUIET)
endif()
if(Protobuf_CONFIG)
  set(LOCKD_PROTOBUF_MODE CONFIG)
else()
  set(LOCKD_PROTOBUF_MODE MODULE)
endif()
find_package(Protobuf ${LOCKD_PROTOBUF_MODE} REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED)
find_package(OpenSSL 3.0 REQUIRED)
if(LOCKD_BUILD_PROGRAMS)
  find_package(CLI11 2.1 REQUIRED)
  find_package(nlohmann_json 3.11 REQUIRED)
  find_package(spdlog 1.10 REQUIRED)
  find_package(tomlplusplus 3.3 REQUIRED)
  include(LockdArchives)
  if(LOCKD_STATIC)
    include(LockdStatic)
  endif()
endif()

# Warnings of our own code; generated code does not link this.
add_library(lockd_warnings INTERFACE)
if(PROJECT_IS_TOP_LEVEL)
  target_compile_options(lockd_warnings INTERFACE -Wall -Wextra -Wconversion -Wshadow
    $<$<BOOL:${LOCKD_WERROR}>:-Werror>
    $<$<CXX_COMPILER_ID:Clang>:-Wthread-safety>)
endif()
if(LOCKD_SANITIZE)
  # g++ 12 reports variants as uninitialised once a sanitizer has rewritten their accesses.
  target_compile_options(lockd_warnings INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()

# What every target of ours is compiled with. Always linked privately: none of it is for the programs
# of others.
add_library(lockd_options INTERFACE)
target_include_directories(lockd_options INTERFACE
  ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/client/include ${PROJECT_BINARY_DIR} ${PROJECT_BINARY_DIR}/include)
if(NOT PROJECT_IS_TOP_LEVEL)
  target_compile_options(lockd_options INTERFACE -w)  # whatever warnings the other project has set
endif()
target_compile_definitions(lockd_options INTERFACE
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
if(LOCKD_SANITIZE)
  list(JOIN LOCKD_SANITIZE "," sanitizers)
  target_compile_options(lockd_options INTERFACE -fsanitize=${sanitizers} -fno-omit-frame-pointer
    -fno-sanitize-recover=all)
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang" AND sanitizers MATCHES "undefined")
    # What it puts before each function clang 14 cannot put before a coroutine.
    target_compile_options(lockd_options INTERFACE -fno-sanitize=function)
  endif()
  target_link_options(lockd_options INTERFACE -fsanitize=${sanitizers})
  if(sanitizers MATCHES "thread")
    # g++ warns that TSan does not model Asio's fences; the fenced block is off instead.
    target_compile_definitions(lockd_options INTERFACE BOOST_ASIO_DISABLE_FENCED_BLOCK)
    target_compile_options(lockd_options INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
  endif()
endif()
if(LOCKD_FUZZ)
  target_compile_options(lockd_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(PROJECT_IS_TOP_LEVEL)
  # By default, g++ spends about 6% of its time on garbage collection. This trades that time for a fifth more memory.
  target_compile_options(lockd_options INTERFACE $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576>)
endif()
# clang has its own linker, several times as fast as ld on programs that contain Asio.
string(REGEX MATCH "^[0-9]+" compiler_major "${CMAKE_CXX_COMPILER_VERSION}")
find_program(LLD_PROGRAM NAMES ld.lld ld.lld-${compiler_major})
if(LLD_PROGRAM AND CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  target_link_options(lockd_options INTERFACE -fuse-ld=lld)
endif()

include(LockdChosen)

# lockd_batch(RESULT NAME a.cc ...): sets RESULT to what a target NAME compiles instead of these sources: with
# LOCKD_BATCHES files that include up to LOCKD_BATCH_FILES of them each. Most of a compilation goes into headers and
# templates, which files of one folder have in common. Hence names outside any header are unique within a library, and a
# file can forget an include that one before it in its batch has: the preset `dev` compiles each by itself.
#
# This is what UNITY_BUILD does, but for the absolute paths that CMake 3.25 writes: with these every checkout
# has the same batches, and the compiler cache knows them.
set(LOCKD_BATCH_FILES 80)
function(lockd_batch result name)
  lockd_chosen_files(files ${CMAKE_CURRENT_SOURCE_DIR} ${ARGN})
  list(REMOVE_ITEM ARGN ${files})
  list(LENGTH ARGN left)
  if(NOT LOCKD_BATCHES OR left EQUAL 1)
    set(${result} ${ARGN} ${files} PARENT_SCOPE)
    return()
  endif()
  math(EXPR batches "(${left} + ${LOCKD_BATCH_FILES} - 1) / ${LOCKD_BATCH_FILES}")
  set(number 0)
  while(left GREATER 0)
    # As equal as can be.
    math(EXPR number "${number} + 1")
    math(EXPR size "(${left} + ${batches} - ${number}) / (${batches} - ${number} + 1)")
    math(EXPR left "${left} - ${size}")
    set(content)
    set(generated)
    foreach(i RANGE 1 ${size})
      list(POP_FRONT ARGN source)
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} NORMALIZE)
      set(root ${PROJECT_SOURCE_DIR})
      cmake_path(IS_PREFIX PROJECT_BINARY_DIR ${source} is_generated)
      if(is_generated)
        set(root ${PROJECT_BINARY_DIR})
        list(APPEND generated ${source})
      endif()
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${root})
      string(APPEND content "#include \"${source}\"\n")
    endforeach()
    set(file ${CMAKE_CURRENT_BINARY_DIR}/${name}_${number}.cc)
    file(CONFIGURE OUTPUT ${file} CONTENT "${content}" @ONLY)
    set_source_files_properties(${file} PROPERTIES OBJECT_DEPENDS "${generated}")
    list(APPEND files ${file})
  endwhile()
  set(${result} ${files} PARENT_SCOPE)
endfunction()

# lockd_library(NAME SOURCES a.cc b.cc ... DEPS target ...)
function(lockd_library name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPS" ${ARGN})
  lockd_batch(sources ${name} ${arg_SOURCES})
  add_library(${name} STATIC ${sources})
  list(TRANSFORM arg_SOURCES PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  set_property(TARGET ${name} PROPERTY LOCKD_SOURCES ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE lockd_options PUBLIC ${arg_DEPS} PRIVATE lockd_warnings)
endfunction()

# lockd_seldom_run(LIBRARY ...): targets that are not on the path of a lock. To compile faster, they are optimised for
# size.
function(lockd_seldom_run)
  foreach(library IN LISTS ARGN)
    target_compile_options(${library} PRIVATE $<$<CONFIG:Release>:-Os>)
  endforeach()
endfunction()

# lockd_often_run(LIBRARY): a library on the path of every lock. g++ stops inlining when a unit has grown by 40%. A batch
# reaches that limit early, and then even the moves of strings and vectors are calls. Each option saves about 5% of a
# leader's instructions.
function(lockd_often_run library)
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    target_compile_options(${library} PRIVATE "$<$<CONFIG:Release>:--param=inline-unit-growth=200;-O3>")
  endif()
endfunction()

# lockd_test_library(NAME SOURCES ... DEPS ...): code that short tests share. Like theirs, it is not optimised.
function(lockd_test_library name)
  lockd_library(${name} ${ARGN})
  target_compile_options(${name} PRIVATE -O0)
endfunction()

# lockd_program(NAME SOURCES ... DEPS ...): lands in build/<preset>/bin.
function(lockd_program name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE lockd_options lockd_warnings ${arg_DEPS})
  if(LOCKD_STATIC)
    lockd_link_statically(${name})
  endif()
endfunction()

# lockd_test(NAME LABEL unit|scenario|sim|e2e|hygiene|fuzz SOURCES ... DEPS ...
#            [EXTRA] [SLOW filter] [OPTIMIZE] [TIMEOUT seconds])
#
# A GoogleTest program; ctest knows each test in it. Every program parses the same large headers, so add a new file to an
# existing program where you can. Tests belong to one of three sets:
#
#   set     chosen by                      label      run by                          built by the target
#   fast    default                        sim        tools/test, sanitizers          fast_tests
#   extra   EXTRA, for the whole program   sim-extra  tools/test --all, sanitizers    short_tests (with the fast set)
#   slow    SLOW, a GoogleTest filter      sim-slow   tools/test --all                all
#
# A test that takes more than a second is slow, unless it is the only smoke test of something. A program is EXTRA if it
# tests the test tools, or if it costs much more to build than it adds to the fast set. `ctest -L sim` runs all three
# sets. The code of tests is compiled without optimisation, except with OPTIMIZE, which is for long searches.
function(lockd_test name)
  cmake_parse_arguments(arg "EXTRA;OPTIMIZE" "LABEL;TIMEOUT;SLOW" "SOURCES;DEPS" ${ARGN})
  if(NOT arg_LABEL MATCHES "^(unit|scenario|sim|e2e|hygiene|fuzz)$" OR arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "lockd_test(${name}): LABEL ${arg_LABEL}, unknown ${arg_UNPARSED_ARGUMENTS}")
  endif()
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 120)
  endif()
  if(LOCKD_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL Debug)
    math(EXPR arg_TIMEOUT "5 * ${arg_TIMEOUT}")  # some tests take 40 times as long
  endif()
  lockd_chosen_files(chosen ${CMAKE_CURRENT_SOURCE_DIR} ${arg_SOURCES})
  if(chosen)  # The program then consists of the chosen tests and its helpers.
    list(FILTER arg_SOURCES EXCLUDE REGEX "_test\\.cc$")
    list(APPEND arg_SOURCES ${chosen})
    set(arg_LABEL chosen)
    add_dependencies(chosen_tests ${name})
  endif()
  lockd_batch(sources ${name} ${arg_SOURCES})
  add_executable(${name} ${sources})
  target_link_libraries(${name} PRIVATE lockd_options lockd_warnings ${arg_DEPS} GTest::gmock GTest::gtest_main)
  if(LOCKD_SANITIZE)
    target_compile_options(${name} PRIVATE -O0)
    if(LOCKD_FUZZ)  # No fuzzer runs the code of a test.
      set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS -fno-sanitize=fuzzer-no-link)
    endif()
  elseif(NOT arg_OPTIMIZE)
    target_compile_options(${name} PRIVATE -O0 -g0)
  endif()

  if(arg_SLOW STREQUAL "*")
    lockd_discover_tests(${name} "" ${arg_LABEL}-slow ${arg_TIMEOUT})
    return()
  endif()
  set(label ${arg_LABEL})
  if(arg_EXTRA)
    set(label ${arg_LABEL}-extra)
    add_dependencies(short_tests ${name})
  else()
    add_dependencies(fast_tests ${name})
  endif()
  if(arg_LABEL STREQUAL e2e)
    add_dependencies(threaded_tests ${name})
  endif()
  lockd_discover_tests(${name} "*-${arg_SLOW}" ${label} ${arg_TIMEOUT})
  if(arg_SLOW)
    lockd_discover_tests(${name} "${arg_SLOW}" ${arg_LABEL}-slow ${arg_TIMEOUT})
  endif()
endfunction()

function(lockd_discover_tests name filter label timeout)
  gtest_discover_tests(${name} TEST_PREFIX "${name}/" TEST_FILTER "${filter}"
    DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60 WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    PROPERTIES LABELS ${label} TIMEOUT ${timeout})
endfunction()

include(LockdScriptTests)

# lockd_fuzzer(NAME RUNS count SOURCES ... DEPS ...): a libFuzzer program, built only by the preset asan (target
# `fuzzers` builds all). Its seeds are the files below tests/fuzz/seeds/NAME/, if there are any.
function(lockd_fuzzer name)
  cmake_parse_arguments(arg "" "RUNS" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE lockd_options lockd_warnings ${arg_DEPS})
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  if(NOT TARGET fuzzers)
    add_custom_target(fuzzers)
  endif()
  add_dependencies(fuzzers ${name})
  add_test(NAME fuzz/${name} WORKING_DIRECTORY ${PROJECT_BINARY_DIR}
    COMMAND ${PROJECT_SOURCE_DIR}/tests/fuzz/smoke.sh $<TARGET_FILE:${name}> ${PROJECT_SOURCE_DIR}/tests/fuzz/seeds/${name} ${arg_RUNS})
  set_tests_properties(fuzz/${name} PROPERTIES LABELS fuzz)  # The length of a search varies, so CI passes --timeout.
endfunction()

# lockd_all_except(NAME TARGET...): adds the target NAME, which builds the programs and shared libraries of `all`, except
# these. Called after all other targets.
function(lockd_all_except name)
  add_custom_target(${name})
  set(folders ${PROJECT_SOURCE_DIR})
  while(folders)
    list(POP_FRONT folders folder)
    get_directory_property(is_excluded DIRECTORY ${folder} EXCLUDE_FROM_ALL)
    if(is_excluded)
      continue()
    endif()
    get_directory_property(children DIRECTORY ${folder} SUBDIRECTORIES)
    get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    list(APPEND folders ${children})
    foreach(target IN LISTS targets)
      get_target_property(type ${target} TYPE)
      get_target_property(is_excluded ${target} EXCLUDE_FROM_ALL)
      if(type MATCHES "EXECUTABLE|SHARED" AND NOT is_excluded AND NOT target IN_LIST ARGN)
        add_dependencies(${name} ${target})
      endif()
    endforeach()
  endwhile()
endfunction()

# lockd_check_headers(): each header compiles alone. Those with a .cc of the same name do, because that .cc
# includes them first (a rule of tools/dev/tidy.py) and is compiled anyway; the others get a file of their own
# here, compiled without optimisation. Called once, after all other targets.
function(lockd_check_headers)
  set(sources)
  foreach(folder protocol consensus server client tools tests)
    file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${folder}/*.h)
    foreach(header IN LISTS headers)
      string(REGEX REPLACE "\\.h$" ".cc" implementation ${header})
      if(NOT EXISTS ${PROJECT_SOURCE_DIR}/${implementation})
        set(source ${PROJECT_BINARY_DIR}/check_headers/${header}.cc)
        # Twice: the guard must hold too.
        file(CONFIGURE OUTPUT ${source} CONTENT "#include \"${header}\"\n#include \"${header}\"\n")
        list(APPEND sources ${source})
      endif()
    endforeach()
  endforeach()
  if(NOT sources)
    return()
  endif()
  add_library(check_headers OBJECT ${sources})
  target_compile_options(check_headers PRIVATE -O0 -g0)
  target_link_libraries(check_headers PRIVATE lockd_options lockd_warnings lockd_proto
    absl::flat_hash_map GTest::gtest)
endfunction()

# Building and running lockd takes no GoogleTest. `tools/run` on a machine without it and `tools/test`, which
# installs it, share a build folder: what decides is whether it is there, so that neither undoes the other's work.
if(LOCKD_BUILD_TESTS)
  find_package(GTest QUIET)
  if(TARGET GTest::gmock)
    include(GoogleTest)
    # What ThreadSanitizer looks at: end-to-end tests, and others that say so.
    add_custom_target(threaded_tests)
    # See lockd_test. Tests that are scripts need the programs.
    add_custom_target(fast_tests)
    add_dependencies(fast_tests lockd lockctl lockbench)
    add_custom_target(short_tests)
    add_dependencies(short_tests fast_tests wal_dump)
  else()
    message(STATUS "GoogleTest was not found, so the tests are skipped; to build them, run tools/install_packages test")
    set(LOCKD_BUILD_TESTS OFF)
  endif()
endif()

# Tests that are scripts, and tests that need something which a machine may lack.

# lockd_require(RESULT TEST LABEL NEED...): sets RESULT to whether this machine meets all needs. If it does not, adds a
# test with the name TEST that is reported as skipped, which .ci/run counts as a failure. A NEED is the name of a program,
# an absolute path, or a capability for which tests/CMakeLists.txt has set the variable has_NEED.
function(lockd_require result test label)
  set(missing)
  foreach(need IN LISTS ARGN)
    unset(program)
    if(DEFINED has_${need})
      set(program ${has_${need}})
    elseif(IS_ABSOLUTE ${need} AND EXISTS ${need})
      set(program ${need})
    else()
      find_program(program ${need} PATHS /usr/sbin NO_CACHE)
    endif()
    if(NOT program)
      list(APPEND missing ${need})
    endif()
  endforeach()
  set(${result} ON PARENT_SCOPE)
  if(missing)
    set(${result} OFF PARENT_SCOPE)
    add_test(NAME ${test} COMMAND ${CMAKE_COMMAND} -E echo "skipped, needs:" ${missing})
    set_tests_properties(${test} PROPERTIES LABELS ${label} SKIP_REGULAR_EXPRESSION "^skipped")
  endif()
endfunction()

# lockd_optional_sources(LIST TEST LABEL SOURCES a.cc... NEEDS need...): appends the sources to the variable LIST if this
# machine meets the needs. Otherwise the skipped test TEST stands for them.
function(lockd_optional_sources list test label)
  cmake_parse_arguments(arg "" "" "SOURCES;NEEDS" ${ARGN})
  lockd_chosen_files(chosen ${CMAKE_CURRENT_SOURCE_DIR} ${arg_SOURCES})
  if(chosen)
    set(label chosen)
  endif()
  lockd_require(can_run ${test} ${label} ${arg_NEEDS})
  if(can_run)
    set(${list} ${${list}} ${arg_SOURCES} PARENT_SCOPE)
  endif()
endfunction()

# lockd_script_test(NAME LABEL COMMAND... [NEEDS need...] [USES target...]). USES names the targets that the test needs
# besides lockd and lockctl. If Python's unittest skips a case and no other case fails, the whole test counts as skipped.
function(lockd_script_test name label)
  cmake_parse_arguments(arg "" "" "NEEDS;USES" ${ARGN})
  lockd_chosen_files(chosen ${PROJECT_SOURCE_DIR} ${arg_UNPARSED_ARGUMENTS})
  if(chosen)
    set(label chosen)
    add_dependencies(chosen_tests lockd ${arg_USES})
  endif()
  lockd_require(can_run ${name} ${label} ${arg_NEEDS})
  if(can_run)
    add_test(NAME ${name} COMMAND ${arg_UNPARSED_ARGUMENTS})
    set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 600 SKIP_REGULAR_EXPRESSION "\nOK \\(skipped=")
  endif()
endfunction()

# lockd_use_python_helpers(TEST): lets the test import the Python client and tests/support/python, and start nodes.
function(lockd_use_python_helpers test)
  set(path ${PROJECT_SOURCE_DIR}/client/python:${PROJECT_SOURCE_DIR}/tests/support/python)
  set_tests_properties(${test} PROPERTIES ENVIRONMENT
    "PYTHONPATH=${path};PYTHONDONTWRITEBYTECODE=1;LOCKD_BIN=$<TARGET_FILE_DIR:lockd>")
endfunction()

# lockd_python_test([FOLDER/]NAME LABEL ARGUMENT... [NEEDS need...] [USES target...]): runs FOLDER/NAME_test.py. ctest calls
# it GROUP/NAME. GROUP is the variable test_group, or else the name of the folder whose CMakeLists.txt declares the test.
function(lockd_python_test path label)
  if(NOT test_group)
    cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME test_group)
  endif()
  cmake_path(GET path FILENAME name)
  cmake_path(ABSOLUTE_PATH path NORMALIZE)
  lockd_script_test(${test_group}/${name} ${label} /usr/bin/python3 ${path}_test.py ${ARGN})
  lockd_use_python_helpers(${test_group}/${name})
endfunction()

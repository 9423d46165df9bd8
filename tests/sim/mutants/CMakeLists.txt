# sim_mutants: the simulator with mutated copies of product sources. Their object files come before the
# libraries on the linker's command line, so that they take the place of the originals in there; what no
# mutation touches is the product itself. With LOCKD_BATCHES an object file holds several sources: the whole
# batch is compiled again, with the mutated copies in it. No product target knows of any of this.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(make_sources ${CMAKE_CURRENT_SOURCE_DIR}/make_sources.py)
file(GLOB mutants CONFIGURE_DEPENDS *.mutant)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${mutants} ${make_sources})
execute_process(COMMAND ${Python3_EXECUTABLE} ${make_sources} --files
  OUTPUT_VARIABLE touched OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" touched "${touched}")
list(TRANSFORM touched PREPEND ${CMAKE_SOURCE_DIR}/ OUTPUT_VARIABLE originals)
list(TRANSFORM touched PREPEND ${CMAKE_CURRENT_BINARY_DIR}/mutated/ OUTPUT_VARIABLE mutated)
list(APPEND mutated ${CMAKE_CURRENT_BINARY_DIR}/mutated/table.cc)
add_custom_command(OUTPUT ${mutated} VERBATIM
  COMMAND ${Python3_EXECUTABLE} ${make_sources} ${CMAKE_CURRENT_BINARY_DIR}/mutated
  DEPENDS ${make_sources} ${mutants} ${originals}
  COMMENT "Mutating product sources")

set(mutated_batches ${CMAKE_CURRENT_BINARY_DIR}/mutated/table.cc)
set(elsewhere ${originals})
foreach(library lockd_raft lockd_storage lockd_state lockd_node lockd_session_fsm lockd_client lockd_testing lockd_view lockd_api_leases)
  # The same batches as in the library, with the copies in the place of the originals.
  get_target_property(sources ${library} LOCKD_SOURCES)
  list(REMOVE_ITEM elsewhere ${sources})
  foreach(original copy IN ZIP_LISTS originals mutated)
    list(TRANSFORM sources REPLACE "^${original}$" ${copy})
  endforeach()
  lockd_batch(batches mutated_${library} ${sources})
  foreach(batch IN LISTS batches)
    get_source_file_property(copies ${batch} OBJECT_DEPENDS)
    if(batch IN_LIST mutated OR copies)
      list(APPEND mutated_batches ${batch})
    endif()
  endforeach()
endforeach()
if(elsewhere)
  message(FATAL_ERROR "No library of the list above has ${elsewhere}: their mutations would not be built")
endif()

lockd_program(sim_mutants SOURCES main.cc hunt.cc ${mutated_batches} DEPS lockd_sim lockd_sim_programs CLI11::CLI11)
target_compile_options(sim_mutants PRIVATE $<$<CONFIG:Release>:-O1>)  # It takes longer to build than to run.

# The control, and two that are found at once; the release check runs `sim_mutants --all`.
function(mutant_test name)
  add_test(NAME sim_mutants/${name} COMMAND ${ARGN})
  set_tests_properties(sim_mutants/${name} PROPERTIES LABELS sim-extra TIMEOUT 300)
endfunction()
mutant_test(make_sources ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/make_sources_test.py)
mutant_test(control_passes sim_mutants --mutation none --seeds 1..3)
mutant_test(finds_two_executions sim_mutants --mutation r32-retry-executes-twice)
mutant_test(finds_token_of_enqueue sim_mutants --mutation l08-token-at-enqueue)

# The bound on replication after a cut can fail. In most seeds another check finds this mutation, or none does.
mutant_test(finds_late_replication sh -c
  "seq 72 200 | xargs -n 1 \"$0\" --mutation nxx-leader-does-not-dial-again --seeds | grep -m 1 'replication to all healed'"
  $<TARGET_FILE:sim_mutants>)
set_tests_properties(sim_mutants/finds_late_replication PROPERTIES LABELS sim-slow)

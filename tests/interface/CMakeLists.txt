# The tables of the documented interface; run_table.py describes them.
if(LOCKD_SANITIZE)  # Other tests take the same paths through the programs.
  return()
endif()

# lockd_table_test(NAME LABEL [NEEDS need...] [USES target...]): runs NAME.txt.
function(lockd_table_test name label)
  lockd_script_test(interface/${name} ${label} ${CMAKE_CURRENT_SOURCE_DIR}/run_table.py ${CMAKE_CURRENT_SOURCE_DIR}/${name}.txt ${ARGN})
  lockd_use_python_helpers(interface/${name})
endfunction()

lockd_table_test(lock e2e)
lockd_table_test(lockd e2e)
lockd_table_test(inspect e2e)
lockd_table_test(cluster e2e-slow)
lockd_table_test(monitoring e2e-extra NEEDS curl)
lockd_table_test(http_api e2e-extra NEEDS curl)
lockd_table_test(security e2e-slow NEEDS curl)
lockd_table_test(lockbench e2e-slow USES lockbench)
lockd_table_test(wal_dump e2e-slow USES wal_dump)
lockd_table_test(simulation sim-slow USES raft_script sim)

lockd_library(lockd_sim_programs SOURCES lockers.cc programs.cc DEPS lockd_testing lockd_view)

lockd_test(programs_test LABEL sim EXTRA SOURCES programs_test.cc DEPS lockd_sim_programs SLOW "*.Slow*" TIMEOUT 600)
add_dependencies(threaded_tests programs_test)

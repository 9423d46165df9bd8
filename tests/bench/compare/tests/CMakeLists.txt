lockd_test(compare_test LABEL unit EXTRA
  SOURCES compare_test.cc delays_test.cc
  DEPS lockd_compare_results lockd_compare_system)

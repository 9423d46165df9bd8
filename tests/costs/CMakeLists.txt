# It replaces operator new, so it is a program of its own.
lockd_test(costs_test LABEL unit SOURCES allocations.cc costs_test.cc steady_cluster.cc DEPS lockd_node)
# Other tests are compiled without optimisation. Here the linker would then choose their slow copies of inline
# functions for the product's code too, and budgets.py would count those.
if(NOT LOCKD_SANITIZE)
  target_compile_options(costs_test PRIVATE -O2)
endif()

# It replaces operator new, so it is a program of its own.
# Other tests are compiled without optimisation. Here the linker would then choose their slow copies of inline
# functions for the product's code too, and budgets.py would count those.
lockd_test(costs_test LABEL unit EXTRA OPTIMIZE SLOW "WorstInput.*" DEPS lockd_node
  SOURCES allocations.cc costs_test.cc loaded_node.cc policy_costs_test.cc steady_cluster.cc
    worst_inputs.cc worst_inputs_test.cc)
target_compile_definitions(costs_test PRIVATE LOCKD_COSTS_PAGE="${PROJECT_SOURCE_DIR}/docs/internals/costs.md")

lockd_program(client_cycles SOURCES client_cycles.cc DEPS lockd_client)
lockd_program(blocking_cycles SOURCES blocking_cycles.cc DEPS lockd_client)

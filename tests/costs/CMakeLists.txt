# It replaces operator new, so it is a program of its own.
lockd_test(costs_test LABEL unit SOURCES allocations.cc costs_test.cc steady_cluster.cc DEPS lockd_node)

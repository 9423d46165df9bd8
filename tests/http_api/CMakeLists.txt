# The tests that need Node.js are steps of the script `run`.
lockd_python_test(leases e2e-extra)
lockd_python_test(lease_options e2e-extra)
lockd_python_test(reads e2e-extra)
lockd_python_test(limits e2e-extra)
lockd_python_test(admission e2e-extra)
lockd_python_test(standards e2e-extra)
lockd_python_test(access e2e-slow)
lockd_python_test(failover e2e-slow)

lockd_python_test(manual e2e-extra)

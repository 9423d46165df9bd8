lockd_python_test(fencing e2e-extra NEEDS strace USES example_fenced_file)
lockd_python_test(manual e2e-extra USES lockbench wal_dump)
lockd_python_test(reference e2e-extra USES lockbench wal_dump)
lockd_python_test(schedules e2e-extra NEEDS /usr/share/zoneinfo/Europe/Helsinki)

add_subdirectory(cli)
add_subdirectory(lockctl)
add_subdirectory(lockbench)
add_subdirectory(wal_dump)

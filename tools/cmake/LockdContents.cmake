# The components `server` and `tools`. This is the one list of what `cmake --install`, the Debian package lockd and the
# tar file of tools/release contain.
set(package_files ${PROJECT_SOURCE_DIR}/tools/package)
set(data_dir ${CMAKE_INSTALL_DATADIR}/lockd)
set(manual_dir ${CMAKE_INSTALL_DATAROOTDIR}/doc/lockd)
set(made_dir ${PROJECT_BINARY_DIR}/made)
file(MAKE_DIRECTORY ${made_dir})

# Installs a program, and a man page with the text that it prints for the argument.
function(lockd_install_program component program section argument about)
  set(page ${made_dir}/${program}.${section})
  set(script ${CMAKE_CURRENT_LIST_DIR}/ManPage.cmake)
  add_custom_command(OUTPUT ${page} DEPENDS ${program} ${script} VERBATIM
    COMMAND ${CMAKE_COMMAND} -D PROGRAM=$<TARGET_FILE:${program}> -D ARGUMENT=${argument} -D SECTION=${section}
      -D "EMULATOR=${CMAKE_CROSSCOMPILING_EMULATOR}" -D ABOUT=${about} -D PAGE=${page} -P ${script})
  add_custom_target(${program}_man_page DEPENDS ${page})
  install(TARGETS ${program} COMPONENT ${component})
  install(FILES ${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} COMPONENT ${component})
endfunction()

# Installs a file of tools/package, with the paths that the manual and the programs have under the --prefix.
function(lockd_install_with_paths file folder)
  cmake_path(GET file FILENAME name)
  install(FILES ${package_files}/${file} DESTINATION ${folder} COMPONENT server)
  string(CONFIGURE [[
    get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
    get_filename_component(manual "@manual_dir@" ABSOLUTE BASE_DIR "${prefix}")
    get_filename_component(programs "@CMAKE_INSTALL_BINDIR@" ABSOLUTE BASE_DIR "${prefix}")
    get_filename_component(copy "@folder@/@name@" ABSOLUTE BASE_DIR "${prefix}")
    file(READ "@package_files@/@file@" text)
    string(REPLACE /usr/share/doc/lockd "${manual}" text "${text}")
    string(REPLACE ExecStart=lock "ExecStart=${programs}/lock" text "${text}")
    string(REPLACE "'exec lockctl" "'exec ${programs}/lockctl" text "${text}")
    file(WRITE "$ENV{DESTDIR}${copy}" "${text}")]] code @ONLY)
  install(CODE "${code}" COMPONENT server)
endfunction()

lockd_build_first(server lockd_man_page)
lockd_install_program(server lockd 8 --help "one node of a distributed lock service")
install(PROGRAMS ${package_files}/lockd-restore-drill TYPE BIN COMPONENT server)

# systemd looks in lib/ below /usr and /usr/local, even where libraries have another folder.
foreach(unit lockd.service lockd-backup.service lockd-backup.timer)
  lockd_install_with_paths(${unit} lib/systemd/system)
  lockd_install_with_paths(${unit} ${data_dir})
endforeach()
install(FILES ${package_files}/lockd.sysusers RENAME lockd.conf DESTINATION lib/sysusers.d COMPONENT server)
install(FILES ${package_files}/lockd.logrotate ${package_files}/grafana-dashboard.json DESTINATION ${data_dir} COMPONENT server)
install(DIRECTORY ${package_files}/examples ${package_files}/kubernetes DESTINATION ${data_dir} COMPONENT server)
foreach(unit lockctl-elect.service lockctl-lock.service)
  lockd_install_with_paths(examples/${unit} ${data_dir}/examples)
endforeach()

foreach(file lockd.conf backup.conf prometheus-alerts.yml)
  lockd_install_with_paths(${file} ${data_dir})
endforeach()

# The manual keeps the layout of the source tree, so that its links to pages and examples work. Log messages refer to it.
foreach(path docs README.md CHANGELOG.md SECURITY.md LICENSE
    protocol/lock.proto protocol/example_frames.txt protocol/base/lock_mode.h protocol/view/records.h
    client/examples client/javascript client/include tools/package/examples tools/package/kubernetes)
  cmake_path(GET path PARENT_PATH folder)
  if(IS_DIRECTORY ${PROJECT_SOURCE_DIR}/${path})
    install(DIRECTORY ${PROJECT_SOURCE_DIR}/${path} DESTINATION ${manual_dir}/${folder} COMPONENT server
      PATTERN CMakeLists.txt EXCLUDE PATTERN __pycache__ EXCLUDE)
  else()
    install(FILES ${PROJECT_SOURCE_DIR}/${path} DESTINATION ${manual_dir}/${folder} COMPONENT server)
  endif()
endforeach()

lockd_build_first(tools lockctl_man_page lockbench_man_page wal_dump_man_page lockctl_completion)
lockd_install_program(tools lockctl 1 manual "runs commands under a lock, and manages a lockd cluster")
lockd_install_program(tools lockbench 1 --help "measures a lockd cluster")
lockd_install_program(tools wal_dump 1 --help "prints and checks the log and the snapshots of a lockd node")

foreach(shell bash zsh)
  add_custom_command(OUTPUT ${made_dir}/completion.${shell} DEPENDS lockctl
    COMMAND lockctl completion ${shell} >${made_dir}/completion.${shell})
endforeach()
add_custom_target(lockctl_completion DEPENDS ${made_dir}/completion.bash ${made_dir}/completion.zsh)
install(FILES ${made_dir}/completion.bash RENAME lockctl COMPONENT tools
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${made_dir}/completion.zsh RENAME _lockctl COMPONENT tools
  DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)

# Gives each package the documents that Debian's policy requires: a copyright file, a changelog and compressed man pages.
# cpack runs this after it has installed each group of components into a folder.
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
string(TIMESTAMP year %Y UTC)
file(GLOB groups RELATIVE ${CPACK_TEMPORARY_DIRECTORY} ${CPACK_TEMPORARY_DIRECTORY}/*)
foreach(group IN LISTS groups)
  set(share ${CPACK_TEMPORARY_DIRECTORY}/${group}/usr/share)
  string(TOUPPER ${group} group)
  set(package ${CPACK_DEBIAN_${group}_PACKAGE_NAME})
  if(NOT package)  # another generator's folder
    continue()
  endif()
  set(documents ${share}/doc/${package})
  file(WRITE ${documents}/copyright "Copyright ${year} The lockd project

lockd is licensed under the Apache License, Version 2.0. Its text is in
/usr/share/common-licenses/Apache-2.0.
")
  if(EXISTS ${documents}/licenses)
    file(APPEND ${documents}/copyright "
This package also contains code of other libraries. Their copyright notices
and licences are in /usr/share/doc/${package}/licenses.
")
  endif()
  file(WRITE ${documents}/changelog "${package} (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * See /usr/share/doc/lockd/CHANGELOG.md in the package lockd.

 -- ${CPACK_PACKAGE_CONTACT}  ${date}
")
  file(GLOB man_pages ${share}/man/man?/*)
  execute_process(COMMAND gzip -9 --no-name ${documents}/changelog ${man_pages} COMMAND_ERROR_IS_FATAL ANY)
endforeach()

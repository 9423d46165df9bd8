# LOCKD_STATIC: programs that need no shared library, for tools/release. Included after the packages have been found.
#
# Only the link differs from the preset `release`, so the compiler cache has the rest.

# Abseil's package describes only its shared libraries. The static ones lie beside them.
get_directory_property(imported IMPORTED_TARGETS)
foreach(target IN LISTS imported)
  get_target_property(type ${target} TYPE)
  if(NOT type MATCHES "^(SHARED|UNKNOWN)_LIBRARY$")
    continue()
  endif()
  get_target_property(configurations ${target} IMPORTED_CONFIGURATIONS)
  if(NOT configurations)
    set(configurations)
  endif()
  list(TRANSFORM configurations PREPEND IMPORTED_LOCATION_)
  foreach(property IMPORTED_LOCATION ${configurations})
    get_target_property(file ${target} ${property})
    if(file MATCHES "^(.*)\\.so[.0-9]*$")
      set_property(TARGET ${target} PROPERTY ${property} ${CMAKE_MATCH_1}.a)
    endif()
  endforeach()
endforeach()

# lockd_link_statically(PROGRAM): also writes PROGRAM.map, from which tools/release learns what the program contains.
function(lockd_link_statically name)
  target_link_libraries(${name} PRIVATE lockd_static_start)
  # A position-independent program keeps address space randomisation. Stripping during the link makes the build id
  # independent of the paths in the debug information.
  target_link_options(${name} PRIVATE -static-pie -s LINKER:--gc-sections LINKER:-z,relro,-z,now
    LINKER:-Map=${PROJECT_BINARY_DIR}/${name}.map)
endfunction()

# The part of the build that `tools/test FOLDER` controls. It lists the folder's files and their tests in LOCKD_CHOSEN.
# Those are compiled one by one, and everything else in the usual batches, which the compiler cache already has.
set(LOCKD_CHOSEN "" CACHE STRING "Files to compile separately and tests to label as chosen, by their paths from the root")

# lockd_chosen_files(RESULT BASE PATH...): sets RESULT to the chosen ones of these paths. They may be relative to BASE.
function(lockd_chosen_files result base)
  set(chosen)
  foreach(path IN LISTS ARGN)
    cmake_path(ABSOLUTE_PATH path BASE_DIRECTORY ${base} NORMALIZE OUTPUT_VARIABLE file)
    cmake_path(RELATIVE_PATH file BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    if(LOCKD_CHOSEN AND file IN_LIST LOCKD_CHOSEN)
      list(APPEND chosen ${path})
      file(APPEND ${PROJECT_BINARY_DIR}/declared.txt "${file}\n")
    endif()
  endforeach()
  set(${result} "${chosen}" PARENT_SCOPE)
endfunction()

if(LOCKD_CHOSEN)
  add_custom_target(chosen_tests)  # builds what the chosen tests need
  file(WRITE ${PROJECT_BINARY_DIR}/declared.txt "")  # the chosen files that this build knows; tools/test reports other tests
endif()

# Embeds the web UI in the program, by generating a source file with one string for each of the UI's files.
set(embedded)
foreach(file page.html page.css page.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${file})
  file(READ page/${file} text)
  string(REGEX MATCH "[a-z]+$" kind ${file})
  string(SUBSTRING ${kind} 0 1 head)
  string(TOUPPER ${head} head)
  string(SUBSTRING ${kind} 1 -1 tail)
  string(APPEND embedded "const char kPage${head}${tail}[] = R\"page(${text})page\";\n")
endforeach()
set(embedded_page ${CMAKE_CURRENT_BINARY_DIR}/embedded_page.cc)
file(CONFIGURE OUTPUT ${embedded_page} @ONLY
  CONTENT "#include \"server/http/page_files.h\"\nnamespace lockd::http {\n${embedded}}  // namespace lockd::http\n")

lockd_library(lockd_http
  SOURCES channel.cc connection.cc http_port.cc metrics_text.cc page_files.cc node_querier.cc router.cc site.cc
  DEPS lockd_net lockd_view absl::str_format)
target_sources(lockd_http PRIVATE ${embedded_page})

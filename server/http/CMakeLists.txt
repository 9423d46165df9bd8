# Embeds the web UI in the program, by generating a source file with one string for each of the UI's files.
set(embedded "#include \"server/http/page_files.h\"\n")
string(APPEND embedded "const char* lockd::http::EmbeddedFile(absl::string_view name) {\n")
foreach(file page.html page.css page.js api.js chart.js cluster.js dom.js format.js links.js lock_view.js locks_view.js
    names.js overview_view.js parts.js sessions_view.js spans.js timeline.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${file})
  file(READ page/${file} text)
  string(APPEND embedded "  if (name == \"${file}\") return R\"page(${text})page\";\n")
endforeach()
set(embedded_page ${CMAKE_CURRENT_BINARY_DIR}/embedded_page.cc)
file(CONFIGURE OUTPUT ${embedded_page} @ONLY CONTENT "@embedded@  return nullptr;\n}\n")

lockd_library(lockd_http
  SOURCES allowed_hosts.cc channel.cc connection.cc folder_merge.cc http_port.cc lock_reads.cc message.cc
    metrics_text.cc page_files.cc node_querier.cc router.cc samples.cc site.cc ui_data.cc url.cc
  DEPS lockd_net lockd_view absl::str_format absl::time)
target_sources(lockd_http PRIVATE ${embedded_page})

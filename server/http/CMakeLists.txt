# Embeds the web UI in the program, by generating a source file with one string for each of the UI's files.
set(embedded "#include \"server/http/page_files.h\"\n")
string(APPEND embedded "const char* lockd::http::EmbeddedFile(absl::string_view name) {\n")
foreach(file page.html page.css page.js api.js chart.js cluster.js dom.js format.js jobs.js links.js lock_view.js
    locks_view.js names.js overview_view.js parts.js sessions_view.js spans.js timeline.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${file})
  file(READ page/${file} text)
  string(APPEND embedded "  if (name == \"${file}\") return R\"page(${text})page\";\n")
endforeach()
set(embedded_page ${CMAKE_CURRENT_BINARY_DIR}/embedded_page.cc)
file(CONFIGURE OUTPUT ${embedded_page} @ONLY CONTENT "@embedded@  return nullptr;\n}\n")

# Only this library includes Beast and Boost.URL, which take long to compile.
lockd_library(lockd_http_syntax SOURCES message.cc url.cc DEPS lockd_asio absl::strings absl::time)
lockd_seldom_run(lockd_http_syntax)
# The headers of Boost 1.81 contain the sources of Boost.URL, so the released programs need no Boost at run time.
if(Boost_VERSION VERSION_LESS 1.82)
  target_sources(lockd_http_syntax PRIVATE boost_url.cc)
else()
  set(Boost_USE_STATIC_LIBS ${LOCKD_STATIC})
  find_package(Boost ${Boost_VERSION} EXACT CONFIG REQUIRED COMPONENTS url)
  target_link_libraries(lockd_http_syntax PRIVATE Boost::url)
endif()

lockd_library(lockd_http
  SOURCES allowed_hosts.cc capacity.cc channel.cc http_port.cc lock_reads.cc
    metrics_text.cc page_files.cc node_querier.cc router.cc samples.cc site.cc ui_data.cc
  DEPS lockd_http_syntax lockd_net lockd_view absl::str_format absl::time)
target_sources(lockd_http PRIVATE ${embedded_page})

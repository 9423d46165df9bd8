# Embeds the OpenAPI document in the program.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS openapi.json)
file(READ openapi.json text)
set(embedded_openapi ${CMAKE_CURRENT_BINARY_DIR}/embedded_openapi.cc)
file(CONFIGURE OUTPUT ${embedded_openapi} @ONLY CONTENT
  "namespace lockd::api {\nconst char* OpenApiDocument() { return R\"openapi(@text@)openapi\"; }\n}\n")

lockd_library(lockd_api
  SOURCES acquire_exchange.cc api_connection.cc api_port.cc errors.cc exchange.cc lease.cc lease_exchanges.cc
    admission.cc node_links.cc read_exchanges.cc refusal_log.cc request_body.cc routes.cc watch_exchange.cc
  DEPS lockd_http)
target_sources(lockd_api PRIVATE ${embedded_openapi})

# Embeds the OpenAPI document in the program.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS openapi.json)
file(READ openapi.json text)
set(embedded_openapi ${CMAKE_CURRENT_BINARY_DIR}/embedded_openapi.cc)
file(CONFIGURE OUTPUT ${embedded_openapi} @ONLY CONTENT
  "namespace lockd::api {\nconst char* OpenApiDocument() { return R\"openapi(@text@)openapi\"; }\n}\n")

# The simulator runs these exchanges too.
lockd_library(lockd_api_leases SOURCES acquire_exchange.cc errors.cc exchange.cc lease.cc lease_exchanges.cc DEPS lockd_http)
lockd_seldom_run(lockd_api_leases)

lockd_library(lockd_api
  SOURCES api_connection.cc api_port.cc
    admission.cc node_links.cc read_exchanges.cc refusal_log.cc request_body.cc routes.cc watch_exchange.cc
  DEPS lockd_api_leases)
target_sources(lockd_api PRIVATE ${embedded_openapi})

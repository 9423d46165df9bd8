#include <lockd/options.h>

#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"

namespace lockd {

ClientOptions ClientOptions::FromEnvironment() {
  const char* const trace_id = std::getenv("LOCKD_TRACE_ID");
  return {.endpoints = EndpointsFrom(""),
          .tls = TlsFrom(),
          .trace_id = trace_id == nullptr ? "" : trace_id};
}

std::vector<std::string> EndpointsFrom(const std::string& list) {
  const char* variable = std::getenv("LOCKD_ENDPOINTS");
  const std::string text = !list.empty() ? list : variable != nullptr ? variable : "";
  std::vector<std::string> endpoints = absl::StrSplit(text, ',', absl::SkipWhitespace());
  for (std::string& endpoint : endpoints) absl::StripAsciiWhitespace(&endpoint);
  if (endpoints.empty()) endpoints.push_back(kDefaultEndpoint);
  return endpoints;
}

TlsOptions TlsFrom(TlsOptions given) {
  const auto complete = [](const char* name, std::string* file) {
    const char* const variable = std::getenv(name);
    if (file->empty() && variable != nullptr) *file = variable;
  };
  complete("LOCKD_AUTHORITY", &given.authority);
  complete("LOCKD_CERTIFICATE", &given.certificate);
  complete("LOCKD_KEY", &given.key);
  complete("LOCKD_TOKEN_FILE", &given.token_file);
  return given;
}

}  // namespace lockd

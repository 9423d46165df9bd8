#include "protocol/tls/tls_peer.h"

#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"

namespace lockd::tls {
namespace {

std::string TextOf(const ASN1_STRING* string) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(string)),
          static_cast<size_t>(ASN1_STRING_length(string))};
}

// Returns the URI `lockd:node` or `lockd:node:...`, or nullptr if there is none.
const std::string* FindNode(const std::vector<std::string>& uris) {
  const auto found = std::find_if(uris.begin(), uris.end(), [](const std::string& uri) {
    return uri == kNodeUri || absl::StartsWith(uri, absl::StrCat(kNodeUri, ":"));
  });
  return found == uris.end() ? nullptr : &*found;
}

}  // namespace

bool TlsPeer::is_node() const {
  const std::string* const uri = FindNode(uris);
  // A malformed URI such as "lockd:node:x" does not identify a node.
  return uri != nullptr && (*uri == kNodeUri || node_id() != 0);
}

uint64_t TlsPeer::node_id() const {
  const std::string* const uri = FindNode(uris);
  uint64_t id = 0;
  if (uri == nullptr || !absl::SimpleAtoi(absl::StripPrefix(*uri, "lockd:node:"), &id)) return 0;
  return id;
}

std::string TlsPeer::cluster_name() const {
  for (const std::string& uri : uris) {
    if (absl::StartsWith(uri, kClusterUri)) return uri.substr(sizeof(kClusterUri) - 1);
  }
  return "";
}

std::string TlsPeer::ToString() const {
  if (!has_certificate) return "without a certificate";
  return absl::StrCat(is_node() ? "node " : "client ", EscapeName(common_name));
}

TlsPeer ReadPeer(X509* certificate) {
  TlsPeer peer;
  if (certificate == nullptr) return peer;
  peer.has_certificate = true;
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at >= 0) {
    peer.common_name = TextOf(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  }
  auto* const names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names, i);
    if (name->type == GEN_DNS) peer.dns_names.push_back(TextOf(name->d.dNSName));
    if (name->type == GEN_URI) peer.uris.push_back(TextOf(name->d.uniformResourceIdentifier));
  }
  GENERAL_NAMES_free(names);
  return peer;
}

bool HasAnyName(X509* certificate, const std::vector<std::string>& hosts) {
  // Ignore the common name: a client named "node-a" must not pass as the host node-a.
  constexpr unsigned kFlags =
      X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
  return std::any_of(hosts.begin(), hosts.end(), [certificate](const std::string& host) {
    return X509_check_ip_asc(certificate, host.c_str(), 0) == 1 ||
           X509_check_host(certificate, host.data(), host.size(), kFlags, nullptr) == 1;
  });
}

}  // namespace lockd::tls

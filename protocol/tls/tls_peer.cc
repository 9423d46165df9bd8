#include "protocol/tls/tls_peer.h"

#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {
namespace {

// Returns nullopt if the subject has no common name, and "" if the name is not valid text.
std::optional<std::string> LastCommonName(const X509_NAME* subject) {
  for (int i = X509_NAME_entry_count(subject) - 1; i >= 0; --i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, i);
    if (OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry)) != NID_commonName) continue;
    unsigned char* utf8 = nullptr;
    const int size = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(entry));
    std::string name;
    if (size > 0) name.assign(reinterpret_cast<const char*>(utf8), static_cast<size_t>(size));
    OPENSSL_free(utf8);
    if (size == 0) return std::nullopt;
    return name;
  }
  return std::nullopt;
}

std::string AlternativeName(const TlsPeer& peer) {
  for (const std::string& uri : peer.uris) {
    if (!absl::StartsWith(uri, "lockd:")) return uri;
  }
  return peer.dns_names.empty() ? "" : peer.dns_names.front();
}

bool HasIdentity(const TlsPeer& peer, const std::string& identity) {
  const auto is_that_host = [&identity](const std::string& host) {
    return absl::EqualsIgnoreCase(host, identity);
  };
  return peer.name == identity ||
         std::find(peer.uris.begin(), peer.uris.end(), identity) != peer.uris.end() ||
         std::any_of(peer.dns_names.begin(), peer.dns_names.end(), is_that_host);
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
  if (uri == nullptr) return has_node_identity;
  // A malformed URI such as "lockd:node:x" does not identify a node.
  return *uri == kNodeUri || node_id() != 0;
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
  return absl::StrCat(is_node() ? "node " : "client ", EscapeName(name));
}

TlsPeer ReadPeer(X509* certificate, const std::vector<std::string>& node_identities) {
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
  peer.name = LastCommonName(subject).value_or(AlternativeName(peer));
  if (absl::StrContains(peer.name, '\0')) peer.name.clear();
  peer.has_node_identity =
      std::any_of(node_identities.begin(), node_identities.end(),
                  [&peer](const std::string& identity) { return HasIdentity(peer, identity); });
  return peer;
}

bool HasAnyName(X509* certificate, const std::vector<std::string>& hosts) {
  // Ignore the common name: a client named "node-a" must not pass as the host node-a.
  constexpr unsigned kFlags =
      X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
  return std::any_of(hosts.begin(), hosts.end(), [certificate](const std::string& host) {
    const auto has = [&](size_t size) {
      return X509_check_host(certificate, host.data(), size, kFlags, nullptr) == 1;
    };
    return X509_check_ip_asc(certificate, host.c_str(), 0) == 1 || has(host.size()) ||
           (host.ends_with('.') && has(host.size() - 1));
  });
}

}  // namespace lockd::tls

// Revocations: the certificates that a set of certificate revocation lists (CRLs) revokes.
//
// OpenSSL's own CRL check does not fit. It rejects every certificate of a CA whose list is missing
// or has expired, which turns a late cron job into an outage, and it does not run for resumed TLS
// sessions. Here each list is verified once, when it is read, and a check is a lookup.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_TLS_REVOCATIONS_H_
#define LOCKD_PROTOCOL_TLS_REVOCATIONS_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"

extern "C" {
struct x509_st;
}

namespace lockd::tls {

class Revocations {
 public:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  // Replaces the lists with those in `file` (PEM or DER). Each must be signed by one of the CA
  // certificates in the PEM text `issuers`. After an error, the valid lists of the file are in
  // effect, and every other CA keeps its previous list. It is also an error if the file has an
  // older list of a CA, or none of a CA in `issuers` that has revoked something. The error's
  // subject is the file.
  [[nodiscard]] absl::Status Update(const std::string& file, const std::string& issuers);

  // Returns true if its issuer has revoked this very certificate. The issuer is not checked.
  [[nodiscard]] bool Contains(x509_st* certificate) const;

  [[nodiscard]] bool has_lists() const { return !lists_.empty(); }
  // Returns the number of revoked certificates.
  [[nodiscard]] size_t size() const;
  // Returns the time at which the first list is due to be replaced, in seconds since the epoch.
  [[nodiscard]] int64_t next_update() const;

  friend bool operator==(const Revocations&, const Revocations&) = default;

 private:
  struct List {
    std::string issuer;  // the CA's name
    // Tells CAs of the same name apart. Empty if the CA has no subject key identifier.
    std::string key_id;
    std::string public_key;  // the CA's
    std::string number{};    // big-endian, without leading zeros; empty if the list has none
    int64_t this_update = 0;
    std::set<std::string> serials{};
    int64_t next_update = kNever;
    bool is_delta = false;           // lists only the changes since another list
    std::string base_number{};       // of that other list
    std::set<std::string> lifted{};  // serials with the reason removeFromCRL
    std::string scope{};             // the issuing distribution point, if the CA splits its list

    [[nodiscard]] bool HasSameIssuer(const List& other) const {
      return issuer == other.issuer && public_key == other.public_key;
    }
    [[nodiscard]] bool IsOlderThan(const List& other) const;
    [[nodiscard]] bool IsUpdatedBy(const List& other) const {
      return HasSameIssuer(other) && scope == other.scope && IsOlderThan(other);
    }
    friend bool operator==(const List&, const List&) = default;
  };

  // Returns the lists that no newer full list replaces, without the serials that a delta lifts.
  [[nodiscard]] static std::vector<List> Combine(const std::vector<List>& lists);
  // Removes the lists of each CA whose newest list in `lists` is older than one that is in effect.
  [[nodiscard]] absl::Status RemoveOutdated(std::vector<List>* lists) const;

  std::vector<List> lists_;
};

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_REVOCATIONS_H_

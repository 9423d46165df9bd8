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
  // certificates in the PEM text `issuers`. A CA may split its list, and each part (scope) is
  // judged alone. It is also an error if a part is older than the one in use, if a delta lacks its
  // base, or if omitting a part of a CA in `issuers` would undo a revocation. After an error, the
  // valid parts of the file are in effect, and the others keep their previous lists. The error's
  // subject is the file.
  [[nodiscard]] absl::Status Update(const std::string& file, const std::string& issuers);

  // Returns true if its issuer has revoked this very certificate. The issuer is not checked.
  [[nodiscard]] bool Contains(x509_st* certificate) const;

  [[nodiscard]] bool has_lists() const { return !lists_.empty(); }
  // Returns the number of revoked certificates.
  [[nodiscard]] size_t size() const;
  // Returns the time at which the first list is due to be replaced, in seconds since the epoch.
  [[nodiscard]] int64_t next_update() const;
  // Returns a warning if the file has a list whose revocations a newer one drops, or else "".
  [[nodiscard]] const std::string& warning() const { return warning_; }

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
    [[nodiscard]] bool HasSameScope(const List& other) const {
      return HasSameIssuer(other) && scope == other.scope;
    }
    [[nodiscard]] bool IsOlderThan(const List& other) const;
    [[nodiscard]] bool IsUpdatedBy(const List& other) const {
      return HasSameScope(other) && IsOlderThan(other);
    }
    // Returns true if this is a full list, or a delta whose base is among `lists`.
    [[nodiscard]] bool IsCompleteWith(const std::vector<List>& lists) const;
    // Returns the number of its serials that no list of the same CA in `lists` has.
    [[nodiscard]] size_t CountMissingFrom(const std::vector<List>& lists) const;
    friend bool operator==(const List&, const List&) = default;
  };

  // Returns the lists that no newer full list replaces, without the serials that a delta lifts.
  [[nodiscard]] static std::vector<List> Combine(const std::vector<List>& lists);
  // Returns the warning about the full lists of `all` that Combine has left out of `current`.
  [[nodiscard]] static std::string DescribeDropped(const std::vector<List>& all,
                                                   const std::vector<List>& current);
  // Removes each scope whose newest list in `lists` is older than one that is in effect.
  [[nodiscard]] absl::Status RemoveOutdated(std::vector<List>* lists) const;

  std::vector<List> lists_;
  std::string warning_;
};

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_REVOCATIONS_H_

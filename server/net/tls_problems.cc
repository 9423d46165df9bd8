#include "server/net/tls_problems.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "protocol/base/text.h"

namespace lockd::net {
namespace {

std::string DateOf(int64_t seconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(seconds),
                          absl::UTCTimeZone());
}

void SetExpiry(const tls::Validity& validity, int64_t now, absl::string_view what,
               absl::string_view file, ProblemId expiring, ProblemId expired, Problems* problems) {
  problems->Clear(expiring);
  problems->Clear(expired);
  if (now >= validity.end) {
    problems->Set(expired, absl::StrCat(what, file, " expired at ", DateOf(validity.end),
                                        ", so new connections fail; renew it"));
  } else if (validity.IsDueForRenewal(now)) {
    problems->Set(expiring,
                  absl::StrCat(what, file, " expires at ", DateOf(validity.end), "; renew it"));
  }
}

}  // namespace

void SetTlsProblems(const tls::NodeFiles& in_use, const tls::TlsFiles& files, int64_t now,
                    Problems* problems) {
  SetExpiry(in_use.certificate, now, "the certificate in ", files.certificate,
            "certificate_expiring", "certificate_expired", problems);
  SetExpiry(in_use.authority, now, "the CA certificate in ", files.authority, "authority_expiring",
            "authority_expired", problems);
  problems->Set("certificate_revoked",
                in_use.is_revoked ? absl::StrCat("the certificate in ", files.certificate,
                                                 " is revoked by ", files.crl, "; replace it")
                                  : "");
  const int64_t due = in_use.revocations->next_update();
  problems->Set("revocation_list_expired",
                now >= due ? absl::StrCat("a revocation list in ", files.crl, " expired at ",
                                          DateOf(due), "; it still applies, but fetch a new one")
                           : "");
}

void ExpiringClients::OnHandshake(const std::string& name, const tls::Validity& validity,
                                  int64_t now) {
  if (!validity.IsDueForRenewal(now)) return;
  std::string warning = absl::StrCat("the certificate of client ", EscapeName(name), " expires at ",
                                     DateOf(validity.end), "; renew it");
  const MutexLock lock(&mutex_);
  ++handshakes_;
  if (const int64_t hour = now / 3'600; std::exchange(hour_, hour) != hour) warned_.clear();
  if (warned_.size() < kWarningsPerHourMax && warned_.insert(warning).second) {
    pending_.push_back(std::move(warning));
  }
}

uint64_t ExpiringClients::handshakes() const {
  const MutexLock lock(&mutex_);
  return handshakes_;
}

std::vector<std::string> ExpiringClients::TakeWarnings() {
  const MutexLock lock(&mutex_);
  return std::exchange(pending_, {});
}

}  // namespace lockd::net

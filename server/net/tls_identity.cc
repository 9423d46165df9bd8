#include "server/net/tls_identity.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cstddef>
#include <ctime>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "protocol/base/text.h"

namespace lockd::net {

namespace asio = boost::asio;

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

// Sets or clears each problem about expiry and revocation. `now` is in seconds since the epoch.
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

}  // namespace

// Notices the clients whose certificates are about to expire. Only a handshake shows which
// certificate a client has now. Behind an open connection, it may have been renewed long ago.
//
// Threading: any.
class TlsIdentity::ExpiringClients {
 public:
  void OnHandshake(const std::string& name, const tls::Validity& validity, int64_t now) {
    if (!validity.IsDueForRenewal(now)) return;
    std::string warning = absl::StrCat("the certificate of client ", EscapeName(name),
                                       " expires at ", DateOf(validity.end), "; renew it");
    const MutexLock lock(&mutex_);
    ++handshakes_;
    if (const int64_t hour = now / 3'600; std::exchange(hour_, hour) != hour) warned_.clear();
    if (warned_.size() < kWarningsPerHourMax && warned_.insert(warning).second) {
      pending_.push_back(std::move(warning));
    }
  }

  // Returns the number of handshakes with a certificate that was due for renewal.
  [[nodiscard]] uint64_t handshakes() const {
    const MutexLock lock(&mutex_);
    return handshakes_;
  }

  // Returns the new warnings. Each occurs once in an hour of the clock.
  [[nodiscard]] std::vector<std::string> TakeWarnings() {
    const MutexLock lock(&mutex_);
    return std::exchange(pending_, {});
  }

 private:
  static constexpr size_t kWarningsPerHourMax = 100;

  mutable Mutex mutex_;
  uint64_t handshakes_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t hour_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<std::string> warned_ ABSL_GUARDED_BY(mutex_);  // in that hour
  std::vector<std::string> pending_ ABSL_GUARDED_BY(mutex_);
};

TlsIdentity::TlsIdentity(asio::io_context* io, TlsSettings settings, OnNote on_note)
    : io_(io),
      expiring_clients_(std::make_shared<ExpiringClients>()),
      settings_(std::move(settings)),
      on_note_(std::move(on_note)),
      timer_(*io) {
  settings_.node.on_client = [clients = expiring_clients_](const std::string& name,
                                                           const tls::Validity& validity) {
    clients->OnHandshake(name, validity, std::time(nullptr));
  };
}

TlsIdentity::~TlsIdentity() {
  Stop();
}

absl::Status TlsIdentity::Load() {
  const tls::TlsFiles& files = settings_.files;
  last_found_ = tls::ReadNodeFiles(files);
  absl::StatusOr<tls::NodeFiles> loaded =
      tls::LoadNodeFiles(last_found_, files, settings_.node, nullptr);
  if (!loaded.ok()) return absl::FailedPreconditionError(loaded.status().message());
  last_loaded_ = std::make_shared<tls::NodeFiles>(*std::move(loaded));
  Use(last_loaded_);
  reported_error_ = in_use_->rejected;
  if (!reported_error_.empty()) on_note_({true, reported_error_});
  const std::string& host = settings_.node.client_host;
  if (!host.empty() && !tls::IsCertificateFor(in_use_->texts.certificate, host)) {
    on_note_({true, absl::StrCat("certificate ", files.certificate, ": is not valid for ", host,
                                 ", which this node advertises; clients reject it unless their "
                                 "endpoints have one of its host names")});
  }
  LogListWarning();
  LogProblems();
  return absl::OkStatus();
}

void TlsIdentity::Start(std::function<void()> on_trust_changed) {
  on_trust_changed_ = std::move(on_trust_changed);
  LookLater();
}

void TlsIdentity::Stop() {
  is_alive_ = nullptr;
  timer_.cancel();
  reader_.join();
}

void TlsIdentity::SetMetrics(MetricValues* metrics) const {
  metrics->Set("certificate_expiry_timestamp_seconds",
               static_cast<uint64_t>(in_use_->certificate.end));
  metrics->Set("authority_expiry_timestamp_seconds", static_cast<uint64_t>(in_use_->authority.end));
  metrics->Set("tls_files_rejected", reported_error_.empty() ? 0 : 1);
  metrics->Set("expiring_client_handshakes", expiring_clients_->handshakes());
}

void TlsIdentity::SetProblems(Problems* problems) const {
  SetTlsProblems(*in_use_, settings_.files, std::time(nullptr), problems);
  problems->Set("tls_files_rejected", reported_error_);
}

uint32_t TlsIdentity::UsableSeconds() const {
  const int64_t left =
      std::min(in_use_->certificate.end, in_use_->authority.end) - std::time(nullptr);
  return in_use_->is_revoked ? 0 : static_cast<uint32_t>(std::clamp<int64_t>(left, 0, UINT32_MAX));
}

// Looks more often as the expiry approaches, so that a last-minute renewal is still in time.
void TlsIdentity::LookLater() {
  const std::chrono::milliseconds pause = std::chrono::seconds(std::max(UsableSeconds() / 10, 1u));
  timer_.expires_after(std::min(pause, settings_.look_pause));
  timer_.async_wait([this](boost::system::error_code error) {
    if (error || is_alive_ == nullptr) return;
    LogProblems();
    Look(false);
    LookLater();
  });
}

void TlsIdentity::Look(bool is_requested) {
  // A second look that has not started yet will see the newest files too.
  if (looks_in_flight_ >= (is_requested ? 2 : 1)) return;
  ++looks_in_flight_;
  StartReading(is_requested);
}

void TlsIdentity::StartReading(bool is_requested) {
  asio::post(reader_, [this, is_requested, alive = std::weak_ptr<bool>(is_alive_)] {
    asio::post(*io_, [this, files = Read(), is_requested, alive]() mutable {
      if (alive.expired()) return;
      if (files != nullptr) {
        OnRead(std::move(files), is_requested);
        return;
      }
      const auto pause = std::make_shared<asio::steady_timer>(*io_, kSettleTime);
      pause->async_wait([this, pause, is_requested, alive](boost::system::error_code) {
        if (!alive.expired()) StartReading(is_requested);
      });
    });
  });
}

std::shared_ptr<const tls::NodeFiles> TlsIdentity::Read() {
  tls::NodeTexts found = tls::ReadNodeFiles(settings_.files);
  const auto now = std::chrono::steady_clock::now();
  if (found.authority != last_found_.authority || found.crl != last_found_.crl) {
    settled_at_ = now + kSettleTime;
  }
  if (found != last_found_) has_loaded_last_ = false;
  last_found_ = std::move(found);
  if (now < settled_at_) return nullptr;
  // Rejected files are tried again, because a certificate may have become valid meanwhile.
  if (!std::exchange(has_loaded_last_, true) || !last_loaded_->rejected.empty()) {
    last_loaded_ = std::make_shared<tls::NodeFiles>(
        *tls::LoadNodeFiles(last_found_, settings_.files, settings_.node, last_loaded_.get()));
  }
  return last_loaded_;
}

void TlsIdentity::OnRead(std::shared_ptr<const tls::NodeFiles> files, bool is_requested) {
  --looks_in_flight_;
  const std::shared_ptr<const tls::NodeFiles> old = in_use_;
  Use(std::move(files));
  const std::string& error = in_use_->rejected;
  if (error.empty()) {
    reported_error_.clear();
  } else if (is_requested || (error == old->rejected && error != reported_error_)) {
    reported_error_ = error;
    on_note_({true, absl::StrCat("cannot reload some TLS files, so the previous ones stay in use: ",
                                 error)});
  }
  if (in_use_->texts.certificate != old->texts.certificate) {
    on_note_({false, absl::StrCat("reloaded the TLS files; new connections use the certificate ",
                                  settings_.files.certificate)});
  }
  const bool has_new_authority = in_use_->texts.authority != old->texts.authority;
  if (has_new_authority) {
    on_note_({false, absl::StrCat("reloaded the CA certificates ", settings_.files.authority)});
  }
  const bool has_new_lists = in_use_->revocations != old->revocations;
  if (has_new_lists) {
    on_note_({false, absl::StrCat("reloaded the revocation lists ", settings_.files.crl,
                                  "; revoked certificates: ", in_use_->revocations->size())});
    LogListWarning();
  }
  LogProblems();
  if (has_new_authority || has_new_lists) on_trust_changed_();
}

void TlsIdentity::Use(std::shared_ptr<const tls::NodeFiles> files) {
  in_use_ = std::move(files);
  const MutexLock lock(&mutex_);
  context_ = in_use_->context;
}

void TlsIdentity::LogListWarning() {
  const std::string& warning = in_use_->revocations->warning();
  if (!warning.empty()) on_note_({true, absl::StrCat("crl ", settings_.files.crl, ": ", warning)});
}

void TlsIdentity::LogProblems() {
  for (const std::string& warning : expiring_clients_->TakeWarnings()) on_note_({true, warning});
  constexpr int64_t kRepeatSeconds = 3'600;
  const int64_t now = std::time(nullptr);
  if (now >= repeat_log_at_) logged_ = {};
  Problems problems;
  SetTlsProblems(*in_use_, settings_.files, now, &problems);
  for (size_t row = 0; row < kProblemKindCount; ++row) {
    const std::string& message = problems.all()[row];
    if (message.empty() || message == logged_.all()[row]) continue;
    on_note_({true, message, {{"problem", std::string(kProblemKinds[row].code)}}});
    repeat_log_at_ = now + kRepeatSeconds;
  }
  logged_ = std::move(problems);
}

}  // namespace lockd::net

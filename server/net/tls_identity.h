// TlsIdentity holds this node's certificate, key, CA certificates and revocation lists, and reloads
// them when their files change. protocol/tls/node_files.h decides which of the new files are used.
//
// It reads the files every few seconds, and on request. The certificate and the key may not match
// while their files are being replaced one by one. A periodic check therefore reports an error only
// if it finds the same error twice in a row.
//
// Threading: loop only; the files are read on a thread of its own.
#ifndef LOCKD_SERVER_NET_TLS_IDENTITY_H_
#define LOCKD_SERVER_NET_TLS_IDENTITY_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "protocol/base/mutex.h"
#include "protocol/metrics.h"
#include "protocol/tls/node_files.h"
#include "protocol/tls/tls_context.h"
#include "server/node/health/problems.h"
#include "server/node/types.h"

namespace lockd::net {

struct TlsSettings {
  tls::TlsFiles files{};       // empty for plain TCP
  bool accepts_plain = false;  // also accepts and dials connections without TLS
  bool wants_client_certificates = true;
  tls::NodeProfile node{};
  std::chrono::milliseconds look_pause{10'000};
};

class TlsIdentity {
 public:
  using OnNote = std::function<void(const node::NodeNote&)>;

  TlsIdentity(boost::asio::io_context* io, TlsSettings settings, OnNote on_note);
  ~TlsIdentity();
  TlsIdentity(const TlsIdentity&) = delete;
  TlsIdentity& operator=(const TlsIdentity&) = delete;

  // Reads the files for the first time, synchronously. Every failure is FailedPrecondition, because
  // another program may still be writing or renewing the files, or the clock may not be set yet.
  [[nodiscard]] absl::Status Load();
  // Starts checking the files for changes periodically. Calls `on_trust_changed` whenever other CA
  // certificates or revocation lists take effect.
  void Start(std::function<void()> on_trust_changed);
  // Starts a check of the files in the background. Unlike a periodic check, it logs every error
  // that it finds.
  void LookNow() { Look(true); }
  void Stop();

  // Call these only after Load has succeeded.
  void SetMetrics(MetricValues* metrics) const;
  void SetProblems(Problems* problems) const;
  // Returns the time until the node's certificate or its CA expires, or zero if it is revoked.
  [[nodiscard]] uint32_t UsableSeconds() const;

  [[nodiscard]] const TlsSettings& settings() const { return settings_; }
  // May be called on any thread.
  [[nodiscard]] std::shared_ptr<tls::TlsContext> context() const {
    const MutexLock lock(&mutex_);
    return context_;
  }

 private:
  class ExpiringClients;

  // Runs on the reader thread. Returns the files to use from now on, or null if they have just
  // changed and must be read again.
  std::shared_ptr<const tls::NodeFiles> Read();
  void Look(bool is_requested);
  void StartReading(bool is_requested);
  void OnRead(std::shared_ptr<const tls::NodeFiles> files, bool is_requested);
  void LookLater();
  void Use(std::shared_ptr<const tls::NodeFiles> files);
  void LogListWarning();
  // Logs each new problem, and repeats the others now and then.
  void LogProblems();

  // The CA file and the lists must stay the same for this long. While `cat` writes one of them, it
  // can look valid but lack a CA, whose connections would then be closed.
  static constexpr std::chrono::milliseconds kSettleTime{50};

  boost::asio::io_context* const io_;
  // Shared with the contexts, which may outlive this object.
  const std::shared_ptr<ExpiringClients> expiring_clients_;
  TlsSettings settings_;  // constant after the constructor
  const OnNote on_note_;
  std::function<void()> on_trust_changed_;
  boost::asio::steady_timer timer_;
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);

  // -- reader thread only, after Load --
  tls::NodeTexts last_found_;
  bool has_loaded_last_ = true;
  std::chrono::steady_clock::time_point settled_at_;
  std::shared_ptr<const tls::NodeFiles> last_loaded_;

  // -- loop only --
  std::shared_ptr<const tls::NodeFiles> in_use_;
  int looks_in_flight_ = 0;
  std::string reported_error_;  // `in_use_->rejected`, once it is confirmed
  Problems logged_;
  int64_t repeat_log_at_ = 0;  // in seconds since the epoch

  mutable Mutex mutex_;
  std::shared_ptr<tls::TlsContext> context_ ABSL_GUARDED_BY(mutex_);

  boost::asio::thread_pool reader_{1};
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_TLS_IDENTITY_H_

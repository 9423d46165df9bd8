// TlsIdentity holds this node's certificate, key and CA certificates, and reloads them when their
// files change.
//
// It reads the files every few seconds, and on request. New connections use the latest valid files,
// and existing connections are not affected. If the files are invalid, or clients and other nodes
// would reject the certificate, the previous certificate, key and CA certificates stay in use.
// Periodic checks log the reason only once.
//
// The certificate and the key may not match while their files are being replaced one by one. A
// periodic check therefore logs an error only if it finds the same error twice in a row.
//
// Threading: loop only; the files are read on a thread of its own.
#ifndef LOCKD_SERVER_NET_TLS_IDENTITY_H_
#define LOCKD_SERVER_NET_TLS_IDENTITY_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "protocol/base/mutex.h"
#include "protocol/tls/tls_context.h"
#include "server/node/types.h"

namespace lockd::net {

struct TlsSettings {
  tls::TlsFiles files{};       // empty for plain TCP
  bool accepts_plain = false;  // also accepts and dials connections without TLS
  bool wants_client_certificates = true;
  std::string cluster_name{};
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
  // Starts checking the files for changes periodically.
  void Start();
  // Starts a check of the files in the background. Unlike a periodic check, it logs every error
  // that it finds.
  void LookNow() { Look(true); }
  void Stop();

  [[nodiscard]] const TlsSettings& settings() const { return settings_; }
  // May be called on any thread.
  [[nodiscard]] std::shared_ptr<tls::TlsContext> context() const {
    const MutexLock lock(&mutex_);
    return context_;
  }

 private:
  struct Reading {
    tls::TlsTexts texts{};
    absl::Status status{};
    std::shared_ptr<tls::TlsContext> context{};  // null if the files are unchanged or invalid
  };

  static Reading Read(const TlsSettings& settings, const tls::TlsTexts& known);
  void Look(bool is_requested);
  void OnRead(Reading reading, bool is_requested);
  void LookLater();
  void Use(std::shared_ptr<tls::TlsContext> context) {
    const MutexLock lock(&mutex_);
    context_ = std::move(context);
  }

  boost::asio::io_context* const io_;
  const TlsSettings settings_;
  const OnNote on_note_;
  boost::asio::steady_timer timer_;
  boost::asio::thread_pool reader_{1};
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);

  mutable Mutex mutex_;
  std::shared_ptr<tls::TlsContext> context_ ABSL_GUARDED_BY(mutex_);
  tls::TlsTexts texts_;     // the file contents that `context_` was built from
  std::string last_error_;  // from the latest check; empty if it succeeded
  bool is_told_ = false;    // whether `last_error_` has been logged
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_TLS_IDENTITY_H_

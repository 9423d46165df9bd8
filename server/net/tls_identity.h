// TlsIdentity: the certificate, key and authority of this node as their files say now.
//
// The files are read again every few seconds, and at once when somebody asks. Connections that
// exist go on as they are; new ones use what was read last. Files that are wrong change nothing:
// the note says why, once for each content. A certificate that clients and other nodes would refuse
// is wrong, too.
//
// A certificate, its key and its authority are several files, and between their replacements they
// do not fit; so a reading by itself complains only when it finds the same a second time.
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
  tls::TlsFiles files{};       // none: plain TCP
  bool accepts_plain = false;  // on both ports, and dials nodes that speak no TLS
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
  // From now on looks whether they have changed.
  void Start();
  // Looks now, and says what came of it.
  void LookNow() { Look(true); }
  void Stop();

  [[nodiscard]] const TlsSettings& settings() const { return settings_; }
  // Any thread.
  [[nodiscard]] std::shared_ptr<tls::TlsContext> context() const {
    const MutexLock lock(&mutex_);
    return context_;
  }

 private:
  struct Reading {
    tls::TlsTexts texts{};
    absl::Status status{};
    std::shared_ptr<tls::TlsContext> context{};  // null: nothing has changed, or the status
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
  tls::TlsTexts texts_;     // of context_
  std::string last_error_;  // with the last reading
  bool is_told_ = false;    // ... and everybody knows
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_TLS_IDENTITY_H_

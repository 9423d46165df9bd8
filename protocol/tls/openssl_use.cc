#include "protocol/tls/openssl_use.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <atomic>
#include <chrono>
#include <semaphore>

#include "absl/strings/str_cat.h"

namespace lockd::tls {
namespace {

std::atomic<int> current_uses{0};
std::atomic<bool> is_shut_down{false};
std::counting_semaphore<> uses_ended{0};

bool InitialiseOpenssl() {
#if OPENSSL_VERSION_PREREQ(4, 0)  // It has no exit handler.
  return OPENSSL_init_ssl(0, nullptr) == 1;
#else
  const auto on_shutdown = [] {
    is_shut_down = true;
    // The wait has a limit, because a forked child inherits the count but not the threads.
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(2);
    while (current_uses > 0 && uses_ended.try_acquire_until(deadline)) {
    }
  };
  return OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr) == 1 && OPENSSL_atexit(on_shutdown) == 1;
#endif
}

}  // namespace

OpensslUse::OpensslUse() {
  ++current_uses;
  static const bool is_initialised = InitialiseOpenssl();
  ok_ = is_initialised && !is_shut_down;
}

OpensslUse::~OpensslUse() {
  if (--current_uses == 0 && is_shut_down) uses_ended.release();
}

absl::Status OpensslUse::SetupError() const {
  const char* reason = "OpenSSL has been shut down or cannot start";
  if (ok_) {
    reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
  }
  return absl::UnavailableError(absl::StrCat(
      "this process cannot set up TLS: ", reason == nullptr ? "no reason given" : reason,
      is_shut_down ? "" : " (check openssl.cnf and OPENSSL_CONF)"));
}

}  // namespace lockd::tls

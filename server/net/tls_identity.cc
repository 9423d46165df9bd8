#include "server/net/tls_identity.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/tls/node_certificate.h"

namespace lockd::net {

namespace asio = boost::asio;

TlsIdentity::TlsIdentity(asio::io_context* io, TlsSettings settings, OnNote on_note)
    : io_(io), settings_(std::move(settings)), on_note_(std::move(on_note)), timer_(*io) {}

TlsIdentity::~TlsIdentity() {
  Stop();
}

TlsIdentity::Reading TlsIdentity::Read(const TlsSettings& settings, const tls::TlsTexts& known) {
  const tls::TlsFiles& files = settings.files;
  const absl::StatusOr<tls::TlsTexts> texts = tls::ReadTlsFiles(files);
  if (!texts.ok()) return {.status = texts.status()};
  Reading reading{.texts = *texts};
  if (reading.texts == known) return reading;
  absl::StatusOr<std::shared_ptr<tls::TlsContext>> made = tls::TlsContext::Make(*texts, files);
  reading.status = made.status();
  if (!made.ok()) return reading;
  reading.status = tls::CheckNodeCertificate(**made, files, settings.cluster_name);
  if (reading.status.ok()) reading.context = *std::move(made);
  return reading;
}

absl::Status TlsIdentity::Load() {
  Reading reading = Read(settings_, {});
  texts_ = std::move(reading.texts);
  Use(std::move(reading.context));
  return reading.status.ok() ? absl::OkStatus()
                             : absl::FailedPreconditionError(reading.status.message());
}

void TlsIdentity::Start() {
  LookLater();
}

void TlsIdentity::Stop() {
  is_alive_ = nullptr;
  timer_.cancel();
  reader_.join();
}

void TlsIdentity::LookLater() {
  timer_.expires_after(settings_.look_pause);
  timer_.async_wait([this](boost::system::error_code error) {
    if (!error) Look(false);
  });
}

void TlsIdentity::Look(bool is_requested) {
  asio::post(reader_, [this, io = io_, settings = settings_, known = texts_, is_requested,
                       alive = std::weak_ptr<bool>(is_alive_)] {
    asio::post(*io, [this, reading = Read(settings, known), is_requested, alive]() mutable {
      if (alive.lock() != nullptr) OnRead(std::move(reading), is_requested);
    });
  });
}

void TlsIdentity::OnRead(Reading reading, bool is_requested) {
  if (!is_requested) LookLater();
  if (!reading.status.ok()) {
    const std::string error_text(reading.status.message());
    const bool is_known = error_text == last_error_;
    if (is_requested || (is_known && !is_told_)) {
      on_note_(
          {true, absl::StrCat("cannot reload the TLS files, so the previous ones stay in use: ",
                              error_text)});
      is_told_ = true;
    } else if (!is_known) {
      is_told_ = false;
    }
    last_error_ = error_text;
    return;
  }
  last_error_.clear();
  if (reading.context == nullptr) return;
  Use(std::move(reading.context));
  texts_ = std::move(reading.texts);
  on_note_({false, absl::StrCat("reloaded the TLS files; new connections use the certificate ",
                                settings_.files.certificate)});
}

}  // namespace lockd::net

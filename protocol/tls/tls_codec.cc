#include "protocol/tls/tls_codec.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/tls/openssl_use.h"
#include "protocol/tls/tls_failure.h"
#include "protocol/tls/tls_tickets.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {
namespace {

// The size of a record is known only after the first read from it.
constexpr size_t kFirstReadBytes = 256;
// After the handshake, a peer may send kServiceMessagesMax TLS control messages, plus one for every
// kBytesPerServiceMessage bytes that it has sent. Normal peers send a few TLS session tickets at
// first and update their keys only after gigabytes.
constexpr uint64_t kServiceMessagesMax = 32;
constexpr uint64_t kBytesPerServiceMessage = 16 * 1024 * 1024;

// ERR_clear_error walks the whole error queue, which is almost always empty.
void ClearErrors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

// Sends the host name in the ClientHello (SNI), for proxies that route by it. RFC 6066, section 3,
// allows neither an IP address nor a trailing dot.
void SendServerName(SSL* connection, std::string host) {
  const bool is_address = host.find(':') != std::string::npos ||
                          host.find_first_not_of("0123456789.") == std::string::npos;
  if (is_address) return;
  if (host.back() == '.') host.pop_back();
  SSL_set_tlsext_host_name(connection, host.data());
}

bool HasRevokedLink(const Certificates& chain, const TlsContext& context) {
  return std::any_of(chain.begin(), chain.end(),
                     [&context](const Certificate& link) { return context.IsRevoked(link.get()); });
}

}  // namespace

std::unique_ptr<TlsCodec> TlsCodec::Accept(std::shared_ptr<TlsContext> context, TlsRules rules) {
  return std::unique_ptr<TlsCodec>(new TlsCodec(std::move(context), std::move(rules), false));
}

std::unique_ptr<TlsCodec> TlsCodec::Connect(std::shared_ptr<TlsContext> context, TlsRules rules) {
  return std::unique_ptr<TlsCodec>(new TlsCodec(std::move(context), std::move(rules), true));
}

TlsCodec::TlsCodec(std::shared_ptr<TlsContext> context, TlsRules rules, bool is_client)
    : context_(std::move(context)), rules_(std::move(rules)), is_client_(is_client) {
  const OpensslUse use;
  if (!use.ok() || !SetUp()) status_ = use.SetupError();
}

bool TlsCodec::SetUp() {
  ClearErrors();
  connection_ = SSL_new(context_->get());
  if (connection_ == nullptr || Memory() == nullptr) return false;
  BIO* const memory = BIO_new(Memory());
  if (memory == nullptr) return false;
  BIO_set_data(memory, this);
  BIO_set_init(memory, 1);
  SSL_set_bio(connection_, memory, memory);  // takes ownership
  SSL_set_app_data(connection_, this);
  SSL_set_msg_callback(connection_, OnMessage);
  SSL_set_msg_callback_arg(connection_, this);
  // Raft's links are few and never idle, so they keep their buffers.
  if (!rules_.uses_tickets) SSL_clear_mode(connection_, SSL_MODE_RELEASE_BUFFERS);
  int verification = SSL_VERIFY_PEER;
  if (rules_.wants_node) verification |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_set_verify(connection_, verification, OnCertificate);
  if (!is_client_) {
    // OpenSSL resumes a session only for the kind of connection that has issued its ticket.
    const absl::string_view port = !rules_.uses_tickets ? "lockd peers"
                                   : rules_.wants_node  ? "lockd relays"
                                                        : "lockd clients";
    SSL_set_session_id_context(connection_, reinterpret_cast<const unsigned char*>(port.data()),
                               static_cast<unsigned>(port.size()));
    SSL_set_num_tickets(connection_, rules_.uses_tickets ? 1 : 0);
    SSL_set_accept_state(connection_);
    return true;
  }
  SSL_set_connect_state(connection_);
  if (!rules_.hosts.empty()) SendServerName(connection_, rules_.hosts.front());
  if (rules_.uses_tickets) context_->OfferTicket(connection_, rules_.hosts);
  ClearErrors();
  return SSL_get_error(connection_, SSL_do_handshake(connection_)) == SSL_ERROR_WANT_READ;
}

TlsCodec::~TlsCodec() {
  const OpensslUse use;
  if (!use.ok()) return;
  // If a connection ends without close_notify, OpenSSL invalidates its TLS session tickets. Keep
  // them valid unless the peer failed authentication.
  if (is_established_ && !absl::IsUnauthenticated(status_)) {
    SSL_set_shutdown(connection_, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
  }
  SSL_free(connection_);
}

// ---- An in-memory BIO

const BIO_METHOD* TlsCodec::Memory() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "lockd");
    if (made == nullptr) return made;
    BIO_meth_set_read(made, ReadInput);
    BIO_meth_set_write(made, WriteOutput);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  return method;
}

int TlsCodec::ReadInput(BIO* bio, char* to, int size) {
  auto* const self = static_cast<TlsCodec*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  const size_t count = std::min(self->input_.size(), static_cast<size_t>(size));
  if (count == 0) {
    BIO_set_retry_read(bio);
    return -1;
  }
  std::memcpy(to, self->input_.data(), count);
  self->input_.remove_prefix(count);
  return static_cast<int>(count);
}

int TlsCodec::WriteOutput(BIO* bio, const char* from, int size) {
  BIO_clear_retry_flags(bio);
  static_cast<TlsCodec*>(BIO_get_data(bio))->output_.append(from, static_cast<size_t>(size));
  return size;
}

std::string TlsCodec::TakeOutput() {
  return std::exchange(output_, {});
}

// ---- Certificate validation

std::string TlsCodec::ValidateCertificate(X509* certificate) const {
  const TlsPeer peer = ReadPeer(certificate, context_->node_identities());
  if (rules_.wants_node && !peer.is_node()) {
    return absl::StrCat("has a client certificate (", EscapeName(peer.name),
                        "), but this port accepts only nodes: ", kNodeNeeds);
  }
  if (rules_.wants_node && !peer.cluster_name().empty() &&
      peer.cluster_name() != rules_.cluster_name) {
    return absl::StrCat("has a certificate for nodes of cluster ", EscapeName(peer.cluster_name()),
                        ", but this cluster is ", rules_.cluster_name);
  }
  if (rules_.node_id != 0 && peer.node_id() != 0 && peer.node_id() != rules_.node_id) {
    return absl::StrCat("has the certificate of node ", peer.node_id(), ", but should be node ",
                        rules_.node_id);
  }
  if (is_client_ && !rules_.hosts.empty() && !HasAnyName(certificate, rules_.hosts)) {
    return absl::StrCat(
        "has a certificate that is not for ", absl::StrJoin(rules_.hosts, ", "), "; it is for ",
        peer.dns_names.empty() ? "no host name" : absl::StrJoin(peer.dns_names, ", "),
        " (set the host names with lockd certificates --hosts)");
  }
  return "";
}

// OpenSSL calls this for each certificate of the chain, from the CA down to the peer's own.
int TlsCodec::OnCertificate(int is_valid, X509_STORE_CTX* verification) {
  if (is_valid == 0 || X509_STORE_CTX_get_error_depth(verification) != 0) return is_valid;
  const auto* const connection = static_cast<SSL*>(
      X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* const self = static_cast<TlsCodec*>(SSL_get_app_data(connection));
  if (HasRevokedLink(Share(X509_STORE_CTX_get0_chain(verification)), *self->context_)) {
    X509_STORE_CTX_set_error(verification, X509_V_ERR_CERT_REVOKED);
    return 0;
  }
  self->refusal_ = self->ValidateCertificate(X509_STORE_CTX_get_current_cert(verification));
  if (self->refusal_.empty()) return 1;
  X509_STORE_CTX_set_error(verification, X509_V_ERR_APPLICATION_VERIFICATION);
  return 0;
}

absl::Status TlsCodec::Reverify(const TlsContext& current) const {
  X509* const certificate = SSL_get0_peer_certificate(connection_);
  if (certificate == nullptr || &current == context_.get()) return absl::OkStatus();
  Verification verified = Verify(current.get(), certificate, IntermediatesOf(connection_),
                                 {.is_server = is_client_, .ignores_time = true});
  if (HasRevokedLink(verified.chain, current)) verified.error = X509_V_ERR_CERT_REVOKED;
  if (verified.error == X509_V_OK) return absl::OkStatus();
  return absl::UnauthenticatedError(DescribeCertificate(verified.error));
}

// ---- Bytes

void TlsCodec::OnMessage(int is_written, int /*version*/, int type, const void* /*message*/,
                         size_t /*size*/, SSL* /*connection*/, void* self) {
  auto* const codec = static_cast<TlsCodec*>(self);
  if (is_written == 0 && type == SSL3_RT_HANDSHAKE && codec->is_established_) {
    ++codec->service_messages_;
  }
}

absl::Status TlsCodec::Feed(absl::string_view network, std::string* plaintext) {
  if (!status_.ok() || network.empty()) return status_;
  const OpensslUse use;
  if (!use.ok()) return status_ = use.SetupError();
  if (received_bytes_ == 0 && Recognize(network) == FirstBytes::kOther) {
    // A server that rejects the ClientHello replies with an alert, which is TLS too.
    constexpr char kAlert = 21;
    if (network.front() != kAlert) return Fail(absl::FailedPreconditionError("does not speak TLS"));
  }
  received_bytes_ += network.size();
  if (!is_established_ && received_bytes_ > kHandshakeBytesMax) {
    return Fail(
        absl::UnauthenticatedError("sent too many bytes before completing the TLS handshake"));
  }
  input_ = network;
  absl::Status status = is_established_ ? absl::OkStatus() : Handshake();
  if (status.ok() && is_established_) status = Read(plaintext);
  input_ = {};
  return status;
}

absl::Status TlsCodec::Handshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(connection_);
  if (result == 1) return OnEstablished();
  const int error = SSL_get_error(connection_, result);
  return error == SSL_ERROR_WANT_READ ? absl::OkStatus() : Fail(ExplainFailure(error));
}

absl::Status TlsCodec::OnEstablished() {
  X509* const certificate = SSL_get0_peer_certificate(connection_);
  // A resumed handshake skips certificate verification, so check the expiry and the rules here.
  if (certificate != nullptr && HasExpired(certificate)) {
    return Fail(absl::UnauthenticatedError("has a certificate that has expired"));
  }
  if (rules_.wants_node && is_resumed()) {
    refusal_ =
        certificate == nullptr ? "presented no certificate" : ValidateCertificate(certificate);
    if (!refusal_.empty()) return Fail(absl::UnauthenticatedError(refusal_));
  }
  peer_ = ReadPeer(certificate, context_->node_identities());
  if (context_->on_client() && peer_.has_certificate && !peer_.is_node()) {
    context_->on_client()(peer_.name, ValidityOf(certificate));
  }
  is_established_ = true;
  Write(std::exchange(waiting_, {}));
  return absl::OkStatus();
}

absl::Status TlsCodec::Read(std::string* plaintext) {
  for (;;) {
    ClearErrors();
    size_t count = 0;
    // No buffer on the stack: a client reads on threads of the program, whose stacks may be small.
    const size_t used = plaintext->size();
    const size_t room = std::max(kFirstReadBytes, static_cast<size_t>(SSL_pending(connection_)));
    plaintext->resize(used + room);
    const int result = SSL_read_ex(connection_, plaintext->data() + used, room, &count);
    plaintext->resize(used + count);
    if (service_messages_ > kServiceMessagesMax + received_bytes_ / kBytesPerServiceMessage) {
      return Fail(absl::UnauthenticatedError("sent too many TLS control messages without data"));
    }
    if (result == 1) {
      if (input_.empty() && SSL_has_pending(connection_) == 0) return absl::OkStatus();
      continue;
    }
    const int error = SSL_get_error(connection_, result);
    if (error != SSL_ERROR_WANT_READ) return Fail(ExplainFailure(error));
    if (input_.empty()) return absl::OkStatus();
  }
}

void TlsCodec::Write(absl::string_view plaintext) {
  if (!is_established_) {
    waiting_.append(plaintext.data(), plaintext.size());
    return;
  }
  if (!status_.ok() || plaintext.empty()) return;
  const OpensslUse use;
  if (!use.ok()) {
    status_ = use.SetupError();
    return;
  }
  ClearErrors();
  size_t written = 0;
  const int result = SSL_write_ex(connection_, plaintext.data(), plaintext.size(), &written);
  if (result != 1) (void)Fail(ExplainFailure(SSL_get_error(connection_, result)));
}

void TlsCodec::Finish() {
  if (is_established_ && status_.ok()) SSL_shutdown(connection_);
  ERR_clear_error();
}

bool TlsCodec::is_resumed() const {
  return SSL_session_reused(connection_) == 1;
}

absl::Status TlsCodec::Fail(absl::Status status) {
  ERR_clear_error();
  status_ = std::move(status);
  return status_;
}

absl::Status TlsCodec::ExplainFailure(int error) {
  if (error == SSL_ERROR_ZERO_RETURN) return absl::UnavailableError("closed the connection");
  if (!refusal_.empty()) return absl::UnauthenticatedError(refusal_);
  return absl::UnauthenticatedError(
      DescribeTlsFailure(ERR_peek_error(), SSL_get_verify_result(connection_)));
}

FirstBytes Recognize(absl::string_view bytes) {
  constexpr absl::string_view kHandshakeRecord("\x16\x03", 2);  // then the minor version, 1..4
  const size_t count = std::min(bytes.size(), kHandshakeRecord.size());
  if (bytes.substr(0, count) != kHandshakeRecord.substr(0, count)) return FirstBytes::kOther;
  if (bytes.size() < 3) return FirstBytes::kTooFew;
  return bytes[2] >= 1 && bytes[2] <= 4 ? FirstBytes::kTls : FirstBytes::kOther;
}

}  // namespace lockd::tls

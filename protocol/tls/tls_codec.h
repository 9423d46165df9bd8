// TlsCodec: one side of a TLS connection. It converts bytes to bytes and does not use sockets.
//
//   network bytes ──Feed──► plaintext               plaintext ──Write──► (waits for the handshake)
//                     └───► TakeOutput ──► network bytes ◄───────┘
//
// A client starts by calling TakeOutput, which returns its ClientHello. Every Feed and Write may
// produce more output. That includes a failed Feed, whose output is the alert for the peer.
//
// The first error is final. Its message is a human-readable phrase whose subject is the peer, such
// as "has a certificate that has expired". FailedPrecondition means that the peer does not use TLS.
//
// The cost of a Feed is bounded. Application data costs time in proportion to its length, and too
// many other records (key updates, TLS session tickets) close the connection.
//
// Threading: pure value; may move from thread to thread, one owner at a time.
#ifndef LOCKD_PROTOCOL_TLS_TLS_CODEC_H_
#define LOCKD_PROTOCOL_TLS_TLS_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/tls/tls_context.h"
#include "protocol/tls/tls_peer.h"

extern "C" {
struct bio_st;
struct bio_method_st;
struct x509_store_ctx_st;
}

namespace lockd::tls {

// Which peers are accepted. A certificate that a peer presents must be signed by a trusted CA.
struct TlsRules {
  // If true, the peer must be a node. Both ends of a connection between nodes set this.
  bool wants_node = false;
  // Raft's links are few, so each gets a full handshake. Clients and relays come in crowds.
  bool uses_tickets = true;
  // If the certificate names a cluster or a node, it must match these. `cluster_name` is checked
  // only if `wants_node` is true. A `node_id` of 0 matches any node.
  std::string cluster_name{};
  uint64_t node_id = 0;
  // Connect only. If not empty, the certificate must be valid for one of these hosts. The first is
  // the one that was dialled, and is sent as the server name (SNI).
  std::vector<std::string> hosts{};
};

class TlsCodec {
 public:
  // The most bytes that a peer may send before the handshake completes.
  static constexpr size_t kHandshakeBytesMax = 64 * 1024;

  // If OpenSSL cannot set up the connection, status() and every Feed return the error.
  static std::unique_ptr<TlsCodec> Accept(std::shared_ptr<TlsContext> context, TlsRules rules);
  static std::unique_ptr<TlsCodec> Connect(std::shared_ptr<TlsContext> context, TlsRules rules);
  ~TlsCodec();
  TlsCodec(const TlsCodec&) = delete;
  TlsCodec& operator=(const TlsCodec&) = delete;

  // Decrypts bytes from the network and appends the result to `plaintext`.
  [[nodiscard]] absl::Status Feed(absl::string_view network, std::string* plaintext);
  void Write(absl::string_view plaintext);
  // Sends close_notify: nothing more will be written.
  void Finish();
  [[nodiscard]] std::string TakeOutput();

  // Verifies the peer of an established connection again, against the CAs and revocation lists of
  // `current`. Expiry does not count. Costs a signature check for each link of the peer's chain,
  // unless `current` is the context of the handshake.
  [[nodiscard]] absl::Status Reverify(const TlsContext& current) const;

  [[nodiscard]] const absl::Status& status() const { return status_; }
  [[nodiscard]] bool is_established() const { return is_established_; }
  [[nodiscard]] bool is_resumed() const;  // from a TLS session ticket
  // Valid once is_established() is true.
  [[nodiscard]] const TlsPeer& peer() const { return peer_; }

 private:
  TlsCodec(std::shared_ptr<TlsContext> context, TlsRules rules, bool is_client);

  // Creates `connection_`, and writes a client's ClientHello. Returns false if OpenSSL fails.
  bool SetUp();
  absl::Status Handshake();
  absl::Status OnEstablished();
  absl::Status Read(std::string* plaintext);
  absl::Status Fail(absl::Status status);
  // Converts an OpenSSL error to a status with a human-readable message.
  absl::Status ExplainFailure(int error);
  // Returns the reason for rejecting the certificate, or an empty string if it is acceptable.
  [[nodiscard]] std::string ValidateCertificate(x509_st* certificate) const;

  static const bio_method_st* Memory();
  static int ReadInput(bio_st* bio, char* to, int size);
  static int WriteOutput(bio_st* bio, const char* from, int size);
  static int OnCertificate(int is_valid, x509_store_ctx_st* verification);
  static void OnMessage(int is_written, int version, int type, const void* message, size_t size,
                        ssl_st* connection, void* self);

  const std::shared_ptr<TlsContext> context_;
  const TlsRules rules_;
  const bool is_client_;
  ssl_st* connection_ = nullptr;

  absl::Status status_;
  bool is_established_ = false;
  TlsPeer peer_;
  std::string refusal_;      // the result of ValidateCertificate
  absl::string_view input_;  // valid only during Feed
  std::string output_;       // for the network
  std::string waiting_;      // plaintext, until the handshake is done
  uint64_t received_bytes_ = 0;
  uint64_t service_messages_ = 0;  // received after the handshake
};

// Detects from its first bytes whether a connection uses TLS. A plain connection starts with the
// length of a hello frame. Its first two bytes can match those of a TLS record, but a match of all
// three would mean a length that no hello has. Returns kTooFew if fewer than three bytes have
// arrived and they all match.
enum class FirstBytes : uint8_t { kTls, kOther, kTooFew };
[[nodiscard]] FirstBytes Recognize(absl::string_view bytes);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TLS_CODEC_H_

// TlsCodec: one side of one TLS connection, as bytes in and bytes out. It knows no sockets.
//
//   network bytes ──Feed──► plaintext               plaintext ──Write──► (waits for the handshake)
//                     └───► TakeOutput ──► network bytes ◄───────┘
//
// A client begins with TakeOutput: its first message. After each Feed and Write there may be more
// output, also when Feed has failed: that tells the other side why.
//
// The first error is final. Its message is for people and speaks of the other side: "has a
// certificate of another authority". FailedPrecondition: the other side does not speak TLS.
//
// What one Feed may cost is bounded: by its own length for data, and other records (key updates,
// tickets) end the connection when there are too many.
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

// Who may be at the other end. Whoever shows a certificate must have it from the authority.
struct TlsRules {
  // It must be a node: at both ends of a link between nodes. No tickets there.
  bool wants_node = false;
  // If the certificate names a cluster or a node, it must be this one. 0: not known yet.
  std::string cluster_name{};
  uint64_t node_id = 0;
  // Connect only: the certificate must be for one of these hosts. Empty: whatever it is for.
  std::vector<std::string> hosts{};
};

class TlsCodec {
 public:
  // Before the handshake is done.
  static constexpr size_t kHandshakeBytesMax = 64 * 1024;

  static std::unique_ptr<TlsCodec> Accept(std::shared_ptr<TlsContext> context, TlsRules rules);
  static std::unique_ptr<TlsCodec> Connect(std::shared_ptr<TlsContext> context, TlsRules rules);
  ~TlsCodec();
  TlsCodec(const TlsCodec&) = delete;
  TlsCodec& operator=(const TlsCodec&) = delete;

  // Appends what was received to `plaintext`.
  [[nodiscard]] absl::Status Feed(absl::string_view network, std::string* plaintext);
  void Write(absl::string_view plaintext);
  // Says that nothing more will be written.
  void Finish();
  [[nodiscard]] std::string TakeOutput();

  [[nodiscard]] bool is_established() const { return is_established_; }
  [[nodiscard]] bool is_resumed() const;  // by a ticket
  // From is_established on.
  [[nodiscard]] const TlsPeer& peer() const { return peer_; }

 private:
  TlsCodec(std::shared_ptr<TlsContext> context, TlsRules rules, bool is_client);

  absl::Status Handshake();
  absl::Status OnEstablished();
  absl::Status Read(std::string* plaintext);
  absl::Status Fail(absl::Status status);
  // What OpenSSL says, in other words.
  absl::Status ExplainFailure(int error);
  // Why this certificate is not acceptable; empty: it is.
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
  ssl_st* const connection_;

  absl::Status status_;
  bool is_established_ = false;
  TlsPeer peer_;
  std::string refusal_;      // of the certificate, by Judge
  absl::string_view input_;  // within Feed
  std::string output_;       // for the network
  std::string waiting_;      // plaintext, until the handshake is done
  uint64_t received_bytes_ = 0;
  uint64_t service_messages_ = 0;  // received after the handshake
};

// Whether a connection that begins so speaks TLS. A frame of lockd can begin with the same byte;
// the next two are then the length of a frame that no hello has. So this needs three bytes, unless
// the first ones are enough.
enum class FirstBytes : uint8_t { kTls, kOther, kTooFew };
[[nodiscard]] FirstBytes Recognize(absl::string_view bytes);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TLS_CODEC_H_

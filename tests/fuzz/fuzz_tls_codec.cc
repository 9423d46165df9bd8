// Feeds arbitrary bytes in arbitrary chunks to a TlsCodec, as a node or as a client.
//
//   input: u8 side, u8 chunk seed | the byte stream
//
// Checks that the bytes yield no plaintext, that the first error is final, and that the output
// stays bounded. The seeds include a real ClientHello, so that the fuzzer gets past the first
// message.
#include <cstddef>
#include <cstdint>
#include <string>

#include "protocol/base/check.h"
#include "protocol/base/random.h"
#include "protocol/tls/tls_codec.h"
#include "tests/support/test_certificates.h"

namespace lockd::tls {
namespace {

void Run(absl::string_view input) {
  static const testing::TestCertificates certificates;
  static const std::shared_ptr<TlsContext> context = certificates.Context(certificates.Node());
  const std::unique_ptr<TlsCodec> codec = (input[0] & 1) != 0
                                              ? TlsCodec::Connect(context, {.hosts = {"node-a"}})
                                              : TlsCodec::Accept(context, {});
  Random random(static_cast<uint8_t>(input[1]));
  std::string plaintext;
  absl::Status first;
  for (input.remove_prefix(2); !input.empty();) {
    const size_t size = std::min<size_t>(input.size(), random.Between(1, 600));
    const absl::Status status = codec->Feed(input.substr(0, size), &plaintext);
    input.remove_prefix(size);
    LOCKD_CHECK(first.ok() || status == first, "an error was not final");
    first = status;
    LOCKD_CHECK(codec->TakeOutput().size() < 64 * 1024);
  }
  LOCKD_CHECK(plaintext.empty() && !codec->is_established());
}

}  // namespace
}  // namespace lockd::tls

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size >= 2) lockd::tls::Run({reinterpret_cast<const char*>(data), size});
  return 0;
}

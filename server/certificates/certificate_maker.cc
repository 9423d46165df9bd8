#include "server/certificates/certificate_maker.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <array>
#include <ctime>
#include <memory>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"

namespace lockd {
namespace {

using Kind = CertificateRequest::Kind;

template <auto Free>
struct FreeWith {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};
using Bio = std::unique_ptr<BIO, FreeWith<BIO_free_all>>;
using Key = std::unique_ptr<EVP_PKEY, FreeWith<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, FreeWith<X509_free>>;
using Names = std::unique_ptr<GENERAL_NAMES, FreeWith<GENERAL_NAMES_free>>;

// Certificates are backdated by this much, for machines whose clocks run slightly behind.
constexpr int64_t kEarlySeconds = 3'600;

Bio Over(const std::string& text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string TextOf(const Bio& bio) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<size_t>(size)};
}

void AddName(GENERAL_NAMES* names, int type, ASN1_STRING* value) {
  GENERAL_NAME* const name = GENERAL_NAME_new();
  GENERAL_NAME_set0_value(name, type, value);
  sk_GENERAL_NAME_push(names, name);
}

ASN1_STRING* MakeString(int type, const void* bytes, size_t size) {
  ASN1_STRING* const string = ASN1_STRING_type_new(type);
  ASN1_STRING_set(string, bytes, static_cast<int>(size));
  return string;
}

Names MakeNames(const CertificateRequest& request) {
  Names names(GENERAL_NAMES_new());
  for (const std::string& host : request.hosts) {
    std::array<unsigned char, sizeof(in6_addr)> address{};
    if (inet_pton(AF_INET, host.c_str(), address.data()) == 1) {
      AddName(names.get(), GEN_IPADD, MakeString(V_ASN1_OCTET_STRING, address.data(), 4));
    } else if (inet_pton(AF_INET6, host.c_str(), address.data()) == 1) {
      AddName(names.get(), GEN_IPADD, MakeString(V_ASN1_OCTET_STRING, address.data(), 16));
    } else {
      AddName(names.get(), GEN_DNS, MakeString(V_ASN1_IA5STRING, host.data(), host.size()));
    }
  }
  for (const std::string& uri : request.uris) {
    AddName(names.get(), GEN_URI, MakeString(V_ASN1_IA5STRING, uri.data(), uri.size()));
  }
  return names;
}

void AddExtension(X509* certificate, X509* issuer, int what, const char* value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, &context, what, value);
  LOCKD_CHECK(extension != nullptr, "OpenSSL refuses the extension ", value);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

// A node acts as a TLS server for clients, and as a TLS client when it dials other nodes.
const char* PurposesOf(Kind kind) {
  return kind == Kind::kNode ? "serverAuth,clientAuth" : "clientAuth";
}

}  // namespace

absl::StatusOr<CertifiedKey> MakeCertificate(const CertificateRequest& request,
                                             const CertifiedKey& authority) {
  constexpr size_t kCommonNameBytesMax = 64;  // the X.509 limit
  const std::string& name = request.common_name;
  if (name.empty() || name.size() > kCommonNameBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "\"", EscapeName(name), "\" has ", name.size(),
        " bytes; the length of a certificate name must be in 1..", kCommonNameBytesMax));
  }
  const Key key(EVP_EC_gen("P-256"));
  const Certificate certificate(X509_new());
  LOCKD_CHECK(key != nullptr && certificate != nullptr, "OpenSSL makes no key");
  X509* const made = certificate.get();

  const bool is_authority = request.kind == Kind::kAuthority;
  Certificate issuer;
  Key issuer_key;
  if (!is_authority) {
    issuer.reset(PEM_read_bio_X509(Over(authority.certificate).get(), nullptr, nullptr, nullptr));
    issuer_key.reset(PEM_read_bio_PrivateKey(Over(authority.key).get(), nullptr, nullptr, nullptr));
    ERR_clear_error();
    if (issuer == nullptr || issuer_key == nullptr ||
        X509_check_private_key(issuer.get(), issuer_key.get()) != 1) {
      return absl::InvalidArgumentError("the CA certificate does not match the CA key");
    }
  }
  X509* const signer = is_authority ? made : issuer.get();

  X509_set_version(made, X509_VERSION_3);
  std::array<unsigned char, 16> serial{};
  LOCKD_CHECK(RAND_bytes(serial.data(), serial.size()) == 1, "no random numbers");
  serial[0] = (serial[0] & 0x7f) | 0x40;  // positive, and always of the same length
  BIGNUM* const number = BN_bin2bn(serial.data(), serial.size(), nullptr);
  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(made));
  BN_free(number);
  X509_gmtime_adj(X509_getm_notBefore(made), -kEarlySeconds);
  X509_gmtime_adj(X509_getm_notAfter(made), request.valid_seconds);
  X509_set_pubkey(made, key.get());
  X509_NAME_add_entry_by_NID(X509_get_subject_name(made), NID_commonName, MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.data()),
                             static_cast<int>(name.size()), -1, 0);
  X509_set_issuer_name(made, X509_get_subject_name(signer));

  AddExtension(made, signer, NID_basic_constraints,
               is_authority ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE");
  AddExtension(made, signer, NID_key_usage,
               is_authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature");
  AddExtension(made, signer, NID_subject_key_identifier, "hash");
  if (!is_authority) {
    AddExtension(made, signer, NID_authority_key_identifier, "keyid");
    AddExtension(made, signer, NID_ext_key_usage, PurposesOf(request.kind));
  }
  const Names names = MakeNames(request);
  if (sk_GENERAL_NAME_num(names.get()) > 0) {
    X509_add1_ext_i2d(made, NID_subject_alt_name, names.get(), 0, 0);
  }
  LOCKD_CHECK(X509_sign(made, is_authority ? key.get() : issuer_key.get(), EVP_sha256()) > 0,
              "OpenSSL does not sign");

  const Bio certificate_text(BIO_new(BIO_s_mem()));
  const Bio key_text(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(certificate_text.get(), made);
  PEM_write_bio_PrivateKey(key_text.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  return CertifiedKey{.certificate = TextOf(certificate_text), .key = TextOf(key_text)};
}

}  // namespace lockd

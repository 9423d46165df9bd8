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

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/hex.h"
#include "protocol/base/text.h"
#include "protocol/tls/tls_peer.h"
#include "protocol/tls/x509.h"

namespace lockd {
namespace {

using Kind = CertificateRequest::Kind;

using tls::Bio;
using tls::Certificate;
using tls::Key;
using tls::TextOf;
using Name = std::unique_ptr<X509_NAME, tls::FreeWith<X509_NAME_free>>;
using Names = std::unique_ptr<GENERAL_NAMES, tls::FreeWith<GENERAL_NAMES_free>>;
using Integer = std::unique_ptr<ASN1_INTEGER, tls::FreeWith<ASN1_INTEGER_free>>;
using Time = std::unique_ptr<ASN1_TIME, tls::FreeWith<ASN1_TIME_free>>;

// Certificates are backdated by this much, for machines whose clocks run slightly behind.
constexpr int64_t kEarlySeconds = 3'600;

Certificate FirstCertificate(const std::string& pem) {
  Certificate first(PEM_read_bio_X509(tls::Over(pem).get(), nullptr, nullptr, nullptr));
  ERR_clear_error();
  return first;
}

absl::Status ReadAuthority(const CertifiedKey& authority, Certificate* certificate, Key* key) {
  *certificate = FirstCertificate(authority.certificate);
  key->reset(PEM_read_bio_PrivateKey(tls::Over(authority.key).get(), nullptr, nullptr, nullptr));
  const bool is_pair = *certificate != nullptr && *key != nullptr &&
                       X509_check_private_key(certificate->get(), key->get()) == 1;
  ERR_clear_error();
  if (is_pair) return absl::OkStatus();
  return absl::InvalidArgumentError("the CA certificate does not match the CA key");
}

std::string HexOf(const ASN1_INTEGER* serial) {
  return absl::BytesToHexString(TextOf(serial));
}

std::vector<std::string> HostsOf(X509* certificate) {
  const Names names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DNS) hosts.push_back(TextOf(name->d.dNSName));
    if (name->type != GEN_IPADD) continue;
    const std::string address = TextOf(name->d.iPAddress);
    if (address.size() != sizeof(in_addr) && address.size() != sizeof(in6_addr)) continue;
    std::array<char, INET6_ADDRSTRLEN> text{};
    inet_ntop(address.size() == sizeof(in_addr) ? AF_INET : AF_INET6, address.data(), text.data(),
              text.size());
    hosts.emplace_back(text.data());
  }
  return hosts;
}

void AddEntry(X509_CRL* list, const std::string& serial_hex, int64_t revoked_at) {
  const std::optional<std::string> bytes = BytesFromHex(serial_hex);
  LOCKD_CHECK(bytes.has_value(), "serial number ", serial_hex);
  const Integer serial(ASN1_INTEGER_new());
  ASN1_STRING_set(serial.get(), bytes->data(), static_cast<int>(bytes->size()));
  X509_REVOKED* const entry = X509_REVOKED_new();
  X509_REVOKED_set_serialNumber(entry, serial.get());
  X509_REVOKED_set_revocationDate(entry, Time(ASN1_TIME_set(nullptr, revoked_at)).get());
  X509_CRL_add0_revoked(list, entry);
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
    const absl::Status status = ReadAuthority(authority, &issuer, &issuer_key);
    if (!status.ok()) return status;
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
  const Name subject(X509_NAME_new());
  X509_NAME_add_entry_by_NID(subject.get(), NID_commonName, MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.data()),
                             static_cast<int>(name.size()), -1, 0);
  X509_set_subject_name(made, subject.get());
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

std::optional<IssuedCertificate> ReadIssued(const std::string& pem, const CertifiedKey& authority) {
  const Certificate certificate = FirstCertificate(pem);
  const Certificate issuer = FirstCertificate(authority.certificate);
  const bool is_issued = certificate != nullptr && issuer != nullptr &&
                         X509_check_ca(certificate.get()) == 0 &&
                         X509_verify(certificate.get(), X509_get0_pubkey(issuer.get())) == 1;
  ERR_clear_error();
  if (!is_issued) return std::nullopt;
  const tls::TlsPeer peer = tls::ReadPeer(certificate.get());
  const tls::Validity validity = tls::ValidityOf(certificate.get());
  return IssuedCertificate{
      .serial = HexOf(X509_get0_serialNumber(certificate.get())),
      .request = {.kind = peer.is_node() ? Kind::kNode : Kind::kClient,
                  .common_name = peer.name,
                  .hosts = HostsOf(certificate.get()),
                  .uris = peer.uris,
                  .valid_seconds = validity.end - validity.begin - kEarlySeconds},
      .validity = validity};
}

std::optional<tls::Validity> ReadValidity(const std::string& pem) {
  const Certificate certificate = FirstCertificate(pem);
  if (certificate == nullptr) return std::nullopt;
  return tls::ValidityOf(certificate.get());
}

absl::StatusOr<std::string> MakeRevocationList(const RevokedSerials& revoked,
                                               const CertifiedKey& authority) {
  Certificate issuer;
  Key key;
  const absl::Status status = ReadAuthority(authority, &issuer, &key);
  if (!status.ok()) return status;
  const tls::Crl list(X509_CRL_new());
  X509_CRL_set_version(list.get(), X509_CRL_VERSION_2);
  X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(issuer.get()));
  X509_CRL_set1_lastUpdate(list.get(), Time(X509_gmtime_adj(nullptr, -kEarlySeconds)).get());
  X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(issuer.get()));
  for (const auto& [serial, revoked_at] : revoked) AddEntry(list.get(), serial, revoked_at);
  // Entries are never removed, so their count numbers the lists in order.
  const Integer number(ASN1_INTEGER_new());
  ASN1_INTEGER_set_uint64(number.get(), revoked.size() + 1);
  X509_CRL_add1_ext_i2d(list.get(), NID_crl_number, number.get(), 0, 0);
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer.get(), nullptr, nullptr, list.get(), 0);
  X509_EXTENSION* const key_id =
      X509V3_EXT_conf_nid(nullptr, &context, NID_authority_key_identifier, "keyid,issuer");
  X509_CRL_add_ext(list.get(), key_id, -1);
  X509_EXTENSION_free(key_id);
  if (X509_CRL_sign(list.get(), key.get(), EVP_sha256()) <= 0) {
    ERR_clear_error();
    return absl::InvalidArgumentError("the CA key cannot sign with SHA-256; use an EC or RSA key");
  }
  const Bio text(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509_CRL(text.get(), list.get());
  return TextOf(text);
}

absl::StatusOr<RevokedSerials> ReadRevocationList(const std::string& pem,
                                                  const CertifiedKey& authority) {
  const absl::StatusOr<std::vector<tls::Crl>> lists = tls::ReadCrls(pem);
  if (!lists.ok()) return lists.status();
  const Certificate issuer = FirstCertificate(authority.certificate);
  RevokedSerials revoked;
  for (const tls::Crl& list : *lists) {
    if (issuer == nullptr || X509_CRL_verify(list.get(), X509_get0_pubkey(issuer.get())) != 1) {
      ERR_clear_error();
      return absl::InvalidArgumentError("contains a list that this CA has not signed");
    }
    const STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list.get());
    for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
      const X509_REVOKED* const entry = sk_X509_REVOKED_value(entries, i);
      revoked.emplace(HexOf(X509_REVOKED_get0_serialNumber(entry)),
                      tls::SecondsOf(X509_REVOKED_get0_revocationDate(entry)));
    }
  }
  return revoked;
}

}  // namespace lockd

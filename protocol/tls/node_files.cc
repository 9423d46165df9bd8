#include "protocol/tls/node_files.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/tls/tls_peer.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {
namespace {

constexpr size_t kCrlBytesMax = 16 * 1024 * 1024;

// A CA that was renewed with the same key may be in the file twice. The later end then counts.
Validity ValidityOfAuthority(const Certificate& anchor, const Certificates& authorities) {
  Validity latest = ValidityOf(anchor.get());
  for (const Certificate& other : authorities) {
    const bool is_same =
        X509_subject_name_cmp(other.get(), anchor.get()) == 0 &&
        EVP_PKEY_eq(X509_get0_pubkey(other.get()), X509_get0_pubkey(anchor.get())) == 1;
    if (is_same && ValidityOf(other.get()).end > latest.end) latest = ValidityOf(other.get());
  }
  return latest;
}

// Returns a host at which clients reach the node with the `old` certificate, if they would fail
// with the `next` one. Clients that do not use the advertised host use one of the others.
std::string FindLostHost(const std::string& old, const std::string& next,
                         const std::string& client_host) {
  std::vector<std::string> hosts = {client_host};
  if (!IsCertificateFor(old, client_host)) {
    hosts = ReadPeer(ReadCertificates(old)->front().get()).dns_names;
  }
  const bool keeps_one = std::any_of(hosts.begin(), hosts.end(), [&next](const std::string& host) {
    return IsCertificateFor(next, host);
  });
  return keeps_one || hosts.empty() ? "" : hosts.front();
}

// One call of LoadNodeFiles.
class NodeFilesLoader {
 public:
  NodeFilesLoader(const NodeTexts& found, const TlsFiles& files, const NodeProfile& node,
                  const NodeFiles* in_use)
      : found_(found), files_(files), node_(node), in_use_(in_use) {}

  // Combines the new or the previous certificate with the new or the previous CA certificates.
  [[nodiscard]] absl::StatusOr<NodeFiles> Try(bool takes_certificate, bool takes_authority) const {
    NodeFiles next = in_use_ == nullptr ? NodeFiles() : *in_use_;
    if (takes_certificate) {
      if (!found_.certificate.ok()) return found_.certificate.status();
      if (!found_.key.ok()) return found_.key.status();
      next.texts.certificate = *found_.certificate;
      next.texts.key = *found_.key;
    }
    if (takes_authority) {
      if (!found_.authority.ok()) return found_.authority.status();
      next.texts.authority = *found_.authority;
    }
    const absl::Status lists = UpdateRevocations(&next);
    next.rejected = std::string(lists.message());
    const bool is_same = in_use_ != nullptr && next.texts == in_use_->texts &&
                         next.revocations == in_use_->revocations;
    const absl::Status status = is_same ? absl::OkStatus() : MakeContext(&next);
    if (!status.ok()) return status;
    // A node must not start without any of its lists: it would accept revoked certificates.
    if (in_use_ == nullptr && !lists.ok() && !next.revocations->has_lists()) return lists;
    return next;
  }

 private:
  absl::Status UpdateRevocations(NodeFiles* next) const {
    if (files_.crl.empty()) return absl::OkStatus();
    if (!found_.crl.ok()) return found_.crl.status();
    Revocations lists = *next->revocations;
    const absl::Status status = lists.Update(
        *found_.crl, absl::StrCat(next->texts.authority, "\n", next->texts.certificate));
    if (lists != *next->revocations) {
      next->revocations = std::make_shared<Revocations>(std::move(lists));
    }
    if (status.ok()) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("crl ", files_.crl, ": ", status.message()));
  }

  absl::Status MakeContext(NodeFiles* next) const {
    const bool keeps_certificate =
        in_use_ != nullptr && next->texts.certificate == in_use_->texts.certificate;
    absl::StatusOr<std::shared_ptr<TlsContext>> context =
        TlsContext::Make(next->texts, files_,
                         {.revocations = next->revocations,
                          .node_identities = node_.identities,
                          .accepts_own_expiry = keeps_certificate,
                          .on_client = node_.on_client});
    if (!context.ok()) return context.status();
    next->context = *std::move(context);
    if (!keeps_certificate) {
      absl::Status status = CheckNewCertificate(*next);
      if (!status.ok()) return status;
    }
    // A certificate that has expired in use must not hold back new CA certificates or lists.
    const bool ignores_time =
        keeps_certificate &&
        std::min(in_use_->certificate.end, in_use_->authority.end) <= std::time(nullptr);
    return DescribeChain(ignores_time, next);
  }

  [[nodiscard]] absl::Status CheckNewCertificate(const NodeFiles& next) const {
    absl::Status status = CheckNodeCertificate(next.context, files_, node_);
    if (!status.ok() || in_use_ == nullptr) return status;
    const std::string lost =
        FindLostHost(in_use_->texts.certificate, next.texts.certificate, node_.client_host);
    if (lost.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "certificate ", files_.certificate, ": is not valid for ", EscapeName(lost),
        ", so clients would reject it; add that host, or restart the node if it is obsolete"));
  }

  // The texts must be valid, which they are once there is a context.
  absl::Status DescribeChain(bool ignores_time, NodeFiles* next) const {
    const Certificates own = *ReadCertificates(next->texts.certificate);
    const Verification verified = Verify(next->context->get(), own.front().get(), own,
                                         {.is_server = true, .ignores_time = ignores_time});
    if (verified.error != X509_V_OK) return UnverifiedNodeError(verified.error, files_);
    const Certificates& chain = verified.chain;
    next->certificate = ValidityOf(chain.front().get());
    for (size_t i = 1; i + 1 < chain.size(); ++i) {
      const Validity intermediate = ValidityOf(chain[i].get());
      if (intermediate.end < next->certificate.end) next->certificate = intermediate;
    }
    next->authority = ValidityOfAuthority(chain.back(), *ReadCertificates(next->texts.authority));
    next->is_revoked = std::any_of(chain.begin(), chain.end(), [next](const Certificate& link) {
      return next->context->IsRevoked(link.get());
    });
    return absl::OkStatus();
  }

  const NodeTexts& found_;
  const TlsFiles& files_;
  const NodeProfile& node_;
  const NodeFiles* const in_use_;
};

}  // namespace

NodeTexts ReadNodeFiles(const TlsFiles& files) {
  return {.certificate = files.certificate == files.key
                             ? ReadKeyFile(files.key)
                             : ReadTlsFile("certificate", files.certificate),
          .key = ReadKeyFile(files.key),
          .authority = ReadTlsFile("authority", files.authority),
          .crl = ReadTlsFile("crl", files.crl, kCrlBytesMax)};
}

absl::StatusOr<NodeFiles> LoadNodeFiles(const NodeTexts& found, const TlsFiles& files,
                                        const NodeProfile& node, const NodeFiles* in_use) {
  const NodeFilesLoader loader(found, files, node, in_use);
  absl::StatusOr<NodeFiles> all = loader.Try(true, true);
  if (all.ok() || in_use == nullptr) return all;
  // New CA certificates come first, because they may shut out a stolen certificate.
  absl::StatusOr<NodeFiles> part = loader.Try(false, true);
  if (!part.ok()) part = loader.Try(true, false);
  if (!part.ok()) part = loader.Try(false, false);
  if (!part.ok()) {  // the clock was set back, to before the certificate's validity
    part = *in_use;
    part->rejected.clear();
  }
  part->rejected =
      absl::StrCat(all.status().message(), part->rejected.empty() ? "" : "; ", part->rejected);
  return part;
}

}  // namespace lockd::tls

#include "server/certificates/certificates.h"

#include <arpa/inet.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "protocol/base/text.h"
#include "protocol/tls/tls_context.h"
#include "protocol/tls/tls_peer.h"
#include "server/certificates/certificate_folder.h"
#include "server/certificates/certificate_maker.h"
#include "server/certificates/issue_record.h"

namespace lockd {
namespace {

using Kind = CertificateRequest::Kind;

// Always included in the node certificate, because lockctl connects to loopback by default.
constexpr const char* kLocalHosts[] = {"localhost", "127.0.0.1", "::1"};
constexpr char kListFile[] = "authority.crl";
constexpr char kRecordFile[] = "issued.txt";
constexpr char kReplaceAuthority[] =
    "; to replace the CA, follow \"Replacing the CA\" in docs/operations/certificates.md";
constexpr int64_t kDaySeconds = 86'400;

// Client names are restricted because they are used as file names.
absl::Status CheckClientName(absl::string_view flag, const std::string& name) {
  const bool is_plain = !name.empty() && name.front() != '.' && name.front() != '-' &&
                        std::all_of(name.begin(), name.end(), [](char c) {
                          return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' ||
                                 c == '_' || c == '.' || c == '@';
                        });
  if (!is_plain || name == "node" || name == "authority") {
    return absl::InvalidArgumentError(
        absl::StrCat(flag, ": \"", EscapeName(name),
                     "\" is not a valid client name; use letters, digits and - _ . @ (node and "
                     "authority are reserved)"));
  }
  return absl::OkStatus();
}

// Asks the code that clients use, so that its rules for wildcards need not be repeated here.
bool CanWildcardMatch(const std::string& pattern) {
  const absl::StatusOr<CertifiedKey> trial =
      MakeCertificate({.kind = Kind::kAuthority, .common_name = "trial", .hosts = {pattern}}, {});
  return trial.ok() &&
         tls::IsCertificateFor(trial->certificate, absl::StrReplaceAll(pattern, {{"*", "a"}}));
}

absl::Status CheckHost(const std::string& host) {
  in6_addr address{};
  if (inet_pton(AF_INET6, host.c_str(), &address) == 1) return absl::OkStatus();
  const bool is_plain =
      !host.empty() && host.front() != '.' && !absl::StrContains(host, "..") &&
      std::all_of(host.begin(), host.end(), [](char c) {
        return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains("-_.*", c);
      });
  if (!is_plain) {
    return absl::InvalidArgumentError(
        absl::StrCat("--hosts: \"", EscapeName(host),
                     "\" is not a host name or IP address; give it without a port"));
  }
  if (!absl::StrContains(host, '*') || CanWildcardMatch(host)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--hosts: \"", host,
                   "\" would never match a host; a wildcard must be the whole first label, with at "
                   "least two more labels, as in *.lockd.svc"));
}

absl::Status CheckOptions(const CertificatesOptions& options) {
  absl::Status status;
  for (const std::string& host : options.hosts) {
    // A password can contain commas, so this error replaces those of earlier entries.
    if (absl::StrContains(host, '@'))
      return absl::InvalidArgumentError("--hosts: give hosts without a user name or password");
    status.Update(CheckHost(host));
  }
  for (const std::string& name : options.clients) status.Update(CheckClientName("--clients", name));
  for (const std::string& name : options.revoke) {
    if (name != "node") status.Update(CheckClientName("--revoke", name));
  }
  for (const std::string& name : options.renew) {
    if (name != "node") status.Update(CheckClientName("--renew", name));
  }
  return status;
}

// One run of the command. It prepares all certificates in memory, so that an invalid request
// changes nothing.
class CertificatesRun {
 public:
  explicit CertificatesRun(const CertificatesOptions& options)
      : options_(options), folder_(options.directory) {}

  absl::StatusOr<std::string> Run() {
    absl::Status status = OpenAuthority();
    if (status.ok()) status = ReadRecord();
    if (status.ok()) status = ReadList();
    if (!status.ok()) return status;
    for (const std::string& name : options_.revoke) status.Update(Revoke(name));
    for (const std::string& name : options_.renew) status.Update(Renew(name));
    if (!changes_existing() || !options_.hosts.empty()) status.Update(AddIfMissing("node"));
    for (const std::string& name : options_.clients) status.Update(AddIfMissing(name));
    if (status.ok()) status = Save();
    if (!status.ok()) return status;
    NoteExpiring();
    return Report();
  }

 private:
  [[nodiscard]] bool changes_existing() const {
    return !options_.revoke.empty() || !options_.renew.empty();
  }

  absl::Status OpenAuthority() {
    if (changes_existing() && !folder_.Has("authority.crt")) {
      return absl::FailedPreconditionError(
          absl::StrCat(folder_.PathOf("authority.crt"),
                       " is missing; give the directory in which the certificates were created"));
    }
    absl::Status status = folder_.Open();
    if (!status.ok()) return status;
    const absl::StatusOr<bool> is_missing = folder_.IsPairMissing("authority");
    if (!is_missing.ok()) return is_missing.status();
    CertificateRequest request{.kind = Kind::kAuthority, .common_name = "lockd"};
    request.valid_seconds = std::max(request.valid_seconds, options_.days * kDaySeconds);
    absl::StatusOr<CertifiedKey> authority =
        *is_missing ? MakeCertificate(request, {}) : folder_.ReadPair("authority");
    if (!authority.ok()) return authority.status();
    authority_ = *std::move(authority);
    is_new_authority_ = *is_missing;
    if (is_new_authority_) created_.emplace_back("authority");
    return absl::OkStatus();
  }

  // Also records the certificates in the directory, because a stored one may lack the record.
  absl::Status ReadRecord() {
    if (is_new_authority_) return absl::OkStatus();
    if (folder_.Has(kRecordFile)) {
      const absl::StatusOr<std::string> text = folder_.Read(kRecordFile);
      if (!text.ok()) return text.status();
      const absl::Status status = record_.Parse(*text);
      if (!status.ok()) return Unusable(kRecordFile, status, "correct that line");
    }
    for (const std::string& text : folder_.ReadCertificateFiles()) {
      if (const auto issued = ReadIssued(text, authority_)) record_.Add(*issued);
    }
    return absl::OkStatus();
  }

  // The record and the list both hold every revocation, so either can restore the other.
  absl::Status ReadList() {
    if (is_new_authority_ || !folder_.Has(kListFile)) return absl::OkStatus();
    const absl::StatusOr<std::string> text = folder_.Read(kListFile);
    if (!text.ok()) return text.status();
    const absl::StatusOr<RevokedSerials> listed = ReadRevocationList(*text, authority_);
    if (!listed.ok()) {
      return Unusable(kListFile, listed.status(),
                      "copy it back from a node, or remove it to rebuild it from issued.txt");
    }
    listed_ = *listed;
    record_.AddRevoked(*listed);
    return absl::OkStatus();
  }

  absl::Status Revoke(const std::string& name) {
    const size_t count = record_.Revoke(name, std::time(nullptr));
    if (count == 0) return Unknown("--revoke", name);
    absl::StrAppend(&notes_, "revoked ", count, count == 1 ? " certificate" : " certificates",
                    " of ", name, "\n");
    if (name == "node") {
      notes_ +=
          "Install a new node.crt and node.key on every node before the list, or the nodes reject "
          "each other.\n";
    }
    return absl::OkStatus();
  }

  absl::Status Renew(const std::string& name) {
    if (pairs_.contains(name)) return absl::OkStatus();
    const std::optional<IssuedCertificate> old =
        ReadIssued(folder_.Read(name + ".crt").value_or(""), authority_);
    if (!old && !record_.Has(name)) return Unknown("--renew", name);
    CertificateRequest request = RequestFor(name);
    if (old) {
      std::vector<std::string> hosts = std::move(request.hosts);
      request = old->request;
      if (name == "node" && !options_.hosts.empty()) request.hosts = std::move(hosts);
      const int64_t days = (request.valid_seconds + kDaySeconds / 2) / kDaySeconds;
      request.valid_seconds = std::max<int64_t>(days, 1) * kDaySeconds;
    } else if (name == "node" && options_.hosts.empty()) {
      return absl::InvalidArgumentError(absl::StrCat("--renew: cannot read the hosts from ",
                                                     folder_.PathOf("node.crt"), "; add --hosts"));
    }
    renewed_.push_back(name);
    return Issue(name, std::move(request));
  }

  absl::Status AddIfMissing(const std::string& name) {
    if (pairs_.contains(name)) return absl::OkStatus();
    const absl::StatusOr<bool> is_missing = folder_.IsPairMissing(name);
    if (!is_missing.ok()) return is_missing.status();
    if (!*is_missing) {
      NoteIfRevoked(name);
      return name == "node" ? CheckNodeHosts() : absl::OkStatus();
    }
    created_.push_back(name);
    return Issue(name, RequestFor(name));
  }

  void NoteIfRevoked(const std::string& name) {
    const std::optional<IssuedCertificate> issued =
        ReadIssued(folder_.Read(name + ".crt").value_or(""), authority_);
    if (!issued || !record_.revoked().contains(issued->serial)) return;
    absl::StrAppend(&notes_, "warning: ", folder_.PathOf(name + ".crt"),
                    " is revoked; to replace it, run this again with --renew ", name, "\n");
  }

  // Nodes see a client's certificate only when it connects, which may be too late.
  void NoteExpiring() {
    std::set<std::string> names;
    for (const std::string& text : folder_.ReadCertificateFiles()) {
      const std::optional<IssuedCertificate> issued = ReadIssued(text, authority_);
      if (!issued) continue;
      names.insert(issued->request.kind == Kind::kNode ? "node" : issued->request.common_name);
    }
    const int64_t now = std::time(nullptr);
    const std::optional<tls::Validity> of_authority = ReadValidity(authority_.certificate);
    if (of_authority && of_authority->IsDueForRenewal(now)) {
      absl::StrAppend(&notes_, "warning: ", DescribeEnd("authority", *of_authority, now),
                      kReplaceAuthority, "\n");
    }
    for (const std::string& name : names) {
      const std::optional<IssuedCertificate> issued =
          ReadIssued(folder_.Read(name + ".crt").value_or(""), authority_);
      if (!issued || !issued->validity.IsDueForRenewal(now)) continue;
      if (record_.revoked().contains(issued->serial)) continue;
      absl::StrAppend(&notes_, "warning: ", DescribeEnd(name, issued->validity, now),
                      "; to replace it, run this again with --renew ", name, "\n");
    }
  }

  [[nodiscard]] std::string DescribeEnd(const std::string& name, const tls::Validity& validity,
                                        int64_t now) const {
    return absl::StrCat(folder_.PathOf(name + ".crt"), now < validity.end ? " expires" : " expired",
                        " at ",
                        absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(validity.end),
                                         absl::UTCTimeZone()));
  }

  // Fails if the existing node.crt does not cover all hosts. Success would wrongly suggest that the
  // missing hosts had been added.
  [[nodiscard]] absl::Status CheckNodeHosts() const {
    const absl::StatusOr<std::string> certificate = folder_.Read("node.crt");
    if (!certificate.ok()) return certificate.status();
    for (const std::string& host : options_.hosts) {
      if (tls::IsCertificateFor(*certificate, host)) continue;
      return absl::FailedPreconditionError(
          absl::StrCat(folder_.PathOf("node.crt"), " exists but is not valid for ", host,
                       "; run this again with --renew node, and with all hosts in --hosts"));
    }
    return absl::OkStatus();
  }

  [[nodiscard]] CertificateRequest RequestFor(const std::string& name) const {
    if (name != "node") return {.common_name = name};
    std::vector<std::string> hosts = options_.hosts;
    for (const std::string& host : options_.hosts) {  // Clients verify it without a final dot.
      if (host.ends_with('.')) hosts.push_back(host.substr(0, host.size() - 1));
    }
    for (const char* const host : kLocalHosts) {
      if (std::find(hosts.begin(), hosts.end(), host) == hosts.end()) hosts.emplace_back(host);
    }
    return {.kind = Kind::kNode,
            .common_name = "lockd node",
            .hosts = std::move(hosts),
            .uris = {tls::kNodeUri}};
  }

  absl::Status Issue(const std::string& name, CertificateRequest request) {
    const int64_t now = std::time(nullptr);
    const std::optional<tls::Validity> of_authority = ReadValidity(authority_.certificate);
    if (of_authority && of_authority->end <= now) {
      return absl::FailedPreconditionError(
          absl::StrCat(DescribeEnd("authority", *of_authority, now),
                       ", so no node or client would accept a new certificate", kReplaceAuthority));
    }
    if (options_.days != 0) request.valid_seconds = options_.days * kDaySeconds;
    absl::StatusOr<CertifiedKey> pair = MakeCertificate(request, authority_);
    if (!pair.ok()) return pair.status();
    if (const auto issued = ReadIssued(pair->certificate, authority_)) record_.Add(*issued);
    pairs_.emplace(name, *std::move(pair));
    return absl::OkStatus();
  }

  // The record comes before the certificates, so that a crash leaves none that cannot be revoked.
  absl::Status Save() {
    absl::Status status;
    if (is_new_authority_) {
      // These belong to an earlier CA.
      for (const char* const file : {kRecordFile, kListFile}) status.Update(folder_.SetAside(file));
      if (status.ok()) status = folder_.WritePair("authority", authority_);
    }
    const bool writes_list =
        listed_ ? *listed_ != record_.revoked() : is_new_authority_ || !record_.revoked().empty();
    if (!listed_ && writes_list && !is_new_authority_) ExplainMissingList();
    if (status.ok() && (writes_list || !pairs_.empty())) {
      status = folder_.Write(kRecordFile, record_.ToString());
    }
    if (status.ok() && writes_list) status = SaveList();
    for (const auto& [name, pair] : pairs_) {
      if (status.ok()) status = folder_.WritePair(name, pair);
    }
    // Sync even if nothing was written: an earlier run may have been interrupted before its sync.
    return status.ok() ? folder_.Sync() : status;
  }

  absl::Status SaveList() {
    const absl::StatusOr<std::string> list = MakeRevocationList(record_.revoked(), authority_);
    if (!list.ok()) return list.status();
    if (!is_new_authority_) {
      absl::StrAppend(&notes_, "Copy ", folder_.PathOf(kListFile),
                      " (entries: ", record_.revoked().size(),
                      ") to the --crl file of every node.\n");
    }
    return folder_.Write(kListFile, *list);
  }

  void ExplainMissingList() {
    absl::StrAppend(
        &notes_,
        folder_.Has(kRecordFile)
            ? "authority.crl was missing, and is rebuilt from issued.txt.\n"
            : "warning: authority.crl and issued.txt were both missing, so the new list lacks all\n"
              "earlier revocations, and certificates that are no longer in this directory. If the\n"
              "nodes already have a list, copy it to authority.crl and run this again.\n");
  }

  [[nodiscard]] std::string Report() const {
    std::string report;
    for (const auto& [verb, names] : {std::pair("created", &created_), {"renewed", &renewed_}}) {
      if (names->empty()) continue;
      absl::StrAppend(&report, verb, " in ", options_.directory, ": ", absl::StrJoin(*names, ", "),
                      " (.crt and .key)\n");
    }
    if (!report.empty()) {
      report +=
          "Each node needs authority.crt, node.crt and node.key, and authority.crl for --crl.\n"
          "Each client needs authority.crt and its own .crt and .key.\n"
          "Keep authority.key off the cluster's machines.\n";
    }
    report += notes_;
    if (!report.empty()) return report;
    return absl::StrCat("all certificates already exist in ", options_.directory, "\n");
  }

  [[nodiscard]] absl::Status Unknown(absl::string_view flag, const std::string& name) const {
    return absl::InvalidArgumentError(absl::StrCat(flag, ": no certificate of \"", name,
                                                   "\" is in ", options_.directory, " or its ",
                                                   kRecordFile, "; check the name"));
  }
  [[nodiscard]] absl::Status Unusable(const char* file, const absl::Status& why,
                                      absl::string_view remedy) const {
    return absl::FailedPreconditionError(
        absl::StrCat(folder_.PathOf(file), ": ", why.message(), "; ", remedy));
  }

  const CertificatesOptions& options_;
  CertificateFolder folder_;
  CertifiedKey authority_;
  bool is_new_authority_ = false;
  IssueRecord record_;
  std::optional<RevokedSerials> listed_;       // the content of authority.crl, if it exists
  std::map<std::string, CertifiedKey> pairs_;  // not yet written
  std::vector<std::string> created_;
  std::vector<std::string> renewed_;
  std::string notes_;
};

}  // namespace

absl::StatusOr<std::string> WriteCertificates(const CertificatesOptions& options) {
  const absl::Status status = CheckOptions(options);
  if (!status.ok()) return status;
  return CertificatesRun(options).Run();
}

}  // namespace lockd

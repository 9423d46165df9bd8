#include "client/net/client_tls.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>

#include <lockd/boot_clock.h>
#include "absl/strings/str_cat.h"
#include "protocol/base/blocked_signals.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"
#include "protocol/tls/token.h"

namespace lockd::client {
namespace {

constexpr std::array<CredentialKind, kCredentialKinds> kEveryKind = {kCaFile, kCertificateFile,
                                                                     kTokenFile};
constexpr std::array<const char*, kCredentialKinds> kKindNames = {"CA file", "certificate",
                                                                  "token file"};
// Content that cannot be loaded is tried again this often, because a certificate can become valid.
constexpr int64_t kLoadRetryMs = 1'000;
constexpr int64_t kRecentCheckMs = 5'000;

// Symbolic links stay unresolved, because Kubernetes renews a file by replacing a link.
std::string AbsolutePath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return path.empty() || error ? path : absolute.string();
}

// Returns true for a pipe or a device. Opening one again could block, or take another's input.
bool IsSpecialFile(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_other(path, ignored);
}

const std::string& KeyFileOf(const TlsOptions& tls) {
  return tls.key.empty() ? tls.certificate : tls.key;
}

absl::StatusOr<CredentialText> Read(CredentialKind kind, const std::string& path,
                                    const std::string& key_path) {
  for (const std::string* each : {&path, &key_path}) {
    if (IsSpecialFile(*each)) {
      return absl::InvalidArgumentError(absl::StrCat(*each, " is not a regular file"));
    }
  }
  absl::StatusOr<std::string> text =
      kind == kTokenFile ? tls::ReadTokenFile(path) : ReadSmallFile(kKindNames[kind], path);
  if (!text.ok()) return text.status();
  absl::StatusOr<std::string> key =
      key_path.empty() ? std::string() : ReadSmallFile("key", key_path);
  if (!key.ok()) return key.status();
  return CredentialText{*std::move(text), *std::move(key)};
}

// A copy of what a check needs, because it may outlive the client.
struct KnownFile {
  CredentialKind kind;
  std::string path;
  std::string key_path;
  CredentialText content;

  [[nodiscard]] bool HasChanged() const {
    return Read(kind, path, key_path).value_or(content) != content;
  }
};

}  // namespace

absl::StatusOr<std::shared_ptr<ClientTls>> ClientTls::Make(const ClientOptions& options) {
  const tls::TlsFiles files{.certificate = options.tls.certificate,
                            .key = KeyFileOf(options.tls),
                            .authority = options.tls.authority};
  const std::string& token_file = options.tls.token_file;
  if (files.is_empty() && token_file.empty()) return nullptr;
  if (files.is_empty()) {
    return absl::InvalidArgumentError(
        "an access token needs TLS: set the client's authority option, or LOCKD_AUTHORITY, to the "
        "CA certificate");
  }
  const absl::StatusOr<std::string> token =
      token_file.empty() ? std::string() : tls::ReadTokenFile(token_file);
  if (!token.ok()) return token.status();
  const absl::StatusOr<tls::TlsTexts> texts = tls::ReadTlsFiles(files);
  if (!texts.ok()) return texts.status();
  absl::StatusOr<std::shared_ptr<tls::TlsContext>> context = tls::TlsContext::Make(*texts, files);
  if (!context.ok()) return context.status();
  std::shared_ptr<ClientTls> made(new ClientTls(options, *texts, *token));
  CredentialVersion& certificate = *made->sources_[kCertificateFile].versions.newest();
  certificate.context = *std::move(context);
  certificate.context_authority = made->sources_[kCaFile].versions.newest();
  return made;
}

ClientTls::ClientTls(const ClientOptions& options, const tls::TlsTexts& texts,
                     const std::string& token)
    : sources_{MakeSource(options.tls.authority, "", {texts.authority}),
               MakeSource(options.tls.certificate, KeyFileOf(options.tls),
                          {texts.certificate, texts.key}),
               MakeSource(options.tls.token_file, "", {token})} {
  for (const std::string& endpoint : options.endpoints) {
    const absl::StatusOr<HostPort> parsed = ParseHostPort(endpoint);
    if (parsed.ok()) typed_hosts_.push_back(parsed->host);
  }
}

ClientTls::Source ClientTls::MakeSource(const std::string& path, const std::string& key_path,
                                        CredentialText content) {
  return {.path = AbsolutePath(path),
          .key_path = AbsolutePath(key_path),
          .is_reloaded = !path.empty() && !IsSpecialFile(path) && !IsSpecialFile(key_path),
          .versions = CredentialVersions(std::move(content))};
}

// ---- Files

void ClientTls::Reload(bool is_quiet) {
  const LocalTime now = BootClock::Read();
  for (const CredentialKind kind : kEveryKind) {
    if (sources_[kind].is_reloaded) Reload(kind, now, is_quiet);
  }
}

// This compares contents, because a time stamp is too coarse to show a second write in place.
void ClientTls::Reload(CredentialKind kind, LocalTime now, bool is_quiet) {
  Source& source = sources_[kind];
  const absl::StatusOr<CredentialText> read = Read(kind, source.path, source.key_path);
  const CredentialText content = read.value_or(CredentialText{});
  absl::Status status = read.status();
  if (status.ok() && !source.versions.Recognize(content)) {
    if (content == source.rejected && now < source.retry_at) return;
    status = Validate(kind, content);
    if (status.ok()) source.versions.Add(content);
  }
  if (!status.ok() && is_quiet) return;
  if (!status.ok() && (status.message() != source.error || content != source.rejected)) {
    warnings_->Warn(
        EscapeName(absl::StrCat("cannot reload the ", kKindNames[kind],
                                ", so the previous one stays in use: ", status.message())));
  }
  source.error = std::string(status.message());
  source.rejected = status.ok() ? CredentialText{} : content;
  source.retry_at = status.ok() ? now : AddMs(now, kLoadRetryMs);
}

absl::Status ClientTls::Validate(CredentialKind kind, const CredentialText& content) const {
  if (kind == kTokenFile) return absl::OkStatus();
  if (kind == kCertificateFile) {
    return MakeContext(sources_[kCaFile].versions.newest()->content, content).status();
  }
  return tls::TlsContext::Make({.authority = content.text}, {.authority = sources_[kCaFile].path})
      .status();
}

absl::StatusOr<std::shared_ptr<tls::TlsContext>> ClientTls::MakeContext(
    const CredentialText& authority, const CredentialText& certificate) const {
  return tls::TlsContext::Make(
      {.certificate = certificate.text, .key = certificate.key, .authority = authority.text},
      {.certificate = sources_[kCertificateFile].path,
       .key = sources_[kCertificateFile].key_path,
       .authority = sources_[kCaFile].path});
}

// ---- Connections

absl::StatusOr<std::shared_ptr<tls::TlsContext>> ClientTls::Choose(DialCredentials* dial) {
  if (!dial->is_quiet) Reload(/*is_quiet=*/false);
  for (const CredentialKind kind : kEveryKind) {
    dial->used[kind] =
        sources_[kind].versions.Choose(BootClock::Read(), dial->address, dial->own[kind]);
  }
  CredentialVersion& certificate = *dial->used[kCertificateFile];
  if (certificate.context_authority.lock() != dial->used[kCaFile]) {
    absl::StatusOr<std::shared_ptr<tls::TlsContext>> context =
        MakeContext(dial->used[kCaFile]->content, certificate.content);
    if (!context.ok()) return context;
    certificate.context = *std::move(context);
    certificate.context_authority = dial->used[kCaFile];
  }
  return certificate.context;
}

void ClientTls::StartCheck() {
  const LocalTime now = BootClock::Read();
  if (*check_ != Check::kIdle || now < AddMs(checked_at_, kRecentCheckMs)) return;
  checked_at_ = now;
  std::vector<KnownFile> files;
  for (const CredentialKind kind : kEveryKind) {
    const Source& source = sources_[kind];
    if (!source.is_reloaded) continue;
    files.push_back({kind, source.path, source.key_path, source.versions.newest()->content});
  }
  *check_ = Check::kReading;
  const BlockedSignals blocked;
  try {
    std::thread([check = check_, files = std::move(files)] {
      *check = std::ranges::any_of(files, &KnownFile::HasChanged) ? Check::kChanged : Check::kIdle;
    }).detach();
  } catch (const std::system_error&) {  // The process has no thread left.
    *check_ = Check::kIdle;
  }
}

CredentialSet ClientTls::Newest() {
  if (*check_ == Check::kChanged) {
    *check_ = Check::kIdle;
    Reload(/*is_quiet=*/true);
  }
  CredentialSet newest;
  for (const CredentialKind kind : kEveryKind) newest[kind] = sources_[kind].versions.newest();
  return newest;
}

std::vector<std::string> ClientTls::NamesFor(const std::string& host) const {
  std::vector<std::string> names = {host};
  if (std::find(typed_hosts_.begin(), typed_hosts_.end(), host) == typed_hosts_.end()) {
    names.insert(names.end(), typed_hosts_.begin(), typed_hosts_.end());
  }
  return names;
}

bool ClientTls::OnRefused(const DialCredentials& dial, CredentialKind kind, absl::string_view why) {
  Source& source = sources_[kind];
  const CredentialVersions::Version& used = dial.used[kind];
  const bool is_new =
      used == source.versions.newest() && source.versions.HasOtherThan(used, dial.own[kind]);
  if (is_new && !why.empty() && !dial.is_quiet && !std::exchange(used->is_refusal_reported, true)) {
    warnings_->Warn(EscapeName(
        absl::StrCat("the new ", kKindNames[kind], " ", source.path,
                     " does not work, so the client falls back to the previous one: ", dial.address,
                     ": ", why)));
  }
  return source.versions.OnRefused(BootClock::Read(), dial.address, used, dial.own[kind]);
}

void ClientTls::OnDenied(const DialCredentials& dial, absl::string_view why) {
  OnRefused(dial, principal_kind(), why);
}

void ClientTls::OnAccepted(const DialCredentials& dial) {
  for (const CredentialKind kind : kEveryKind) sources_[kind].versions.OnAccepted(dial.used[kind]);
}

bool ClientTls::HasNewerToken(const DialCredentials& dial) {
  Reload(/*is_quiet=*/true);
  return dial.used[kTokenFile] != sources_[kTokenFile].versions.newest();
}

bool ClientTls::IsPrincipalUnproven(const DialCredentials& dial) const {
  const CredentialKind kind = principal_kind();
  return sources_[kind].versions.IsUnproven(dial.used[kind]);
}

bool ClientTls::HasOtherPrincipal(const DialCredentials& dial) const {
  const CredentialKind kind = principal_kind();
  return sources_[kind].versions.HasOtherThan(dial.used[kind], dial.own[kind]);
}

std::string ExplainTls(const absl::Status& failure) {
  if (absl::IsFailedPrecondition(failure)) {
    return "does not use TLS (start that node with a certificate, or connect without the "
           "authority option and LOCKD_AUTHORITY)";
  }
  return std::string(failure.message());
}

}  // namespace lockd::client

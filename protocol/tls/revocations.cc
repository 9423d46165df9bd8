#include "protocol/tls/revocations.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {
namespace {

// Returns printable ASCII that is the same for all string types in which a name can be encoded.
std::string NameText(const X509_NAME* name) {
  const Bio bio(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(bio.get(), name, 0, XN_FLAG_RFC2253);
  return TextOf(bio);
}

X509* FindSigner(X509_CRL* list, const Certificates& issuers) {
  const auto signer = std::find_if(issuers.begin(), issuers.end(), [list](const Certificate& ca) {
    return X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(ca.get())) == 0 &&
           X509_check_ca(ca.get()) != 0 && X509_CRL_verify(list, X509_get0_pubkey(ca.get())) == 1;
  });
  ERR_clear_error();
  return signer == issuers.end() ? nullptr : signer->get();
}

bool IsLifted(const X509_REVOKED* entry) {
  const std::unique_ptr<ASN1_ENUMERATED, FreeWith<ASN1_ENUMERATED_free>> reason(
      static_cast<ASN1_ENUMERATED*>(
          X509_REVOKED_get_ext_d2i(entry, NID_crl_reason, nullptr, nullptr)));
  return reason != nullptr && ASN1_ENUMERATED_get(reason.get()) == CRL_REASON_REMOVE_FROM_CRL;
}

std::set<std::string> SerialsIn(X509_CRL* list, bool lifted) {
  std::set<std::string> serials;
  const STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list);
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
    const X509_REVOKED* const entry = sk_X509_REVOKED_value(entries, i);
    if (IsLifted(entry) == lifted) serials.insert(TextOf(X509_REVOKED_get0_serialNumber(entry)));
  }
  return serials;
}

std::string NumberOf(const X509_CRL* list, int extension) {
  const std::unique_ptr<ASN1_INTEGER, FreeWith<ASN1_INTEGER_free>> number(
      static_cast<ASN1_INTEGER*>(X509_CRL_get_ext_d2i(list, extension, nullptr, nullptr)));
  return TextOf(number.get());
}

bool IsLowerNumber(const std::string& a, const std::string& b) {
  return a.size() != b.size() ? a.size() < b.size() : a < b;
}

std::string ScopeOf(const X509_CRL* list) {
  const int at = X509_CRL_get_ext_by_NID(list, NID_issuing_distribution_point, -1);
  return at < 0 ? "" : TextOf(X509_EXTENSION_get_data(X509_CRL_get_ext(list, at)));
}

std::string PublicKeyOf(const X509* certificate) {
  return TextOf(X509_get0_pubkey_bitstr(certificate));
}

}  // namespace

// A CA numbers its full and delta lists in one sequence (RFC 5280, section 5.2.3).
bool Revocations::List::IsOlderThan(const List& other) const {
  if (number.empty() || other.number.empty()) return this_update < other.this_update;
  return IsLowerNumber(number, other.number);
}

bool Revocations::List::IsCompleteWith(const std::vector<List>& lists) const {
  return !is_delta || std::any_of(lists.begin(), lists.end(), [this](const List& full) {
    return !full.is_delta && HasSameScope(full) &&
           (full.number.empty() || !IsLowerNumber(full.number, base_number));
  });
}

size_t Revocations::List::CountMissingFrom(const std::vector<List>& lists) const {
  std::vector<const List*> own;
  for (const List& list : lists) {
    if (HasSameIssuer(list)) own.push_back(&list);
  }
  const auto is_missing = [&own](const std::string& serial) {
    return std::none_of(own.begin(), own.end(),
                        [&serial](const List* list) { return list->serials.contains(serial); });
  };
  return static_cast<size_t>(std::count_if(serials.begin(), serials.end(), is_missing));
}

// RFC 5280, section 5.2.4. If the full list is older than a delta's base, the delta still revokes
// certificates, but lifts nothing.
std::vector<Revocations::List> Revocations::Combine(const std::vector<List>& lists) {
  std::vector<List> current;
  for (const List& list : lists) {
    const auto replaces = [&list](const List& other) {
      return !other.is_delta && list.IsUpdatedBy(other);
    };
    if (std::none_of(lists.begin(), lists.end(), replaces)) current.push_back(list);
  }
  for (const List& delta : current) {
    const auto is_base = [&delta](const List& full) {
      return !full.is_delta && full.IsUpdatedBy(delta) &&
             !IsLowerNumber(full.number, delta.base_number);
    };
    if (std::none_of(current.begin(), current.end(), is_base)) continue;
    for (List& older : current) {
      if (!older.IsUpdatedBy(delta)) continue;
      for (const std::string& serial : delta.lifted) older.serials.erase(serial);
    }
  }
  return current;
}

// Whoever concatenates two full lists may expect both to apply.
std::string Revocations::DescribeDropped(const std::vector<List>& all,
                                         const std::vector<List>& current) {
  for (const List& list : all) {
    const auto replaces = [&list](const List& other) {
      return !list.is_delta && !other.is_delta && list.IsUpdatedBy(other);
    };
    if (std::none_of(current.begin(), current.end(), replaces)) continue;
    if (const size_t count = list.CountMissingFrom(current); count > 0) {
      return absl::StrCat("contains several full lists of \"", list.issuer,
                          "\" with the same scope; only the newest applies, and it lacks ", count,
                          " of the revocations in an older one");
    }
  }
  return "";
}

absl::Status Revocations::RemoveOutdated(std::vector<List>* lists) const {
  absl::Status status;
  for (const List& old : lists_) {
    // A newer delta without its base lacks what the CA has revoked up to that base.
    const bool is_replaced = std::any_of(lists->begin(), lists->end(), [&](const List& list) {
      return list.HasSameScope(old) && !list.IsOlderThan(old) &&
             (list.IsCompleteWith(*lists) || old.CountMissingFrom(*lists) == 0);
    });
    if (is_replaced) continue;
    if (std::erase_if(*lists, [&old](const List& list) { return list.HasSameScope(old); }) > 0) {
      status.Update(absl::InvalidArgumentError(
          absl::StrCat("the list of \"", old.issuer,
                       "\" is older than the one in use; install the CA's newest list")));
    }
  }
  return status;
}

absl::Status Revocations::Update(const std::string& file, const std::string& issuers) {
  const absl::StatusOr<std::vector<Crl>> crls = ReadCrls(file);
  if (!crls.ok()) return crls.status();
  const absl::StatusOr<Certificates> signers = ReadCertificates(issuers);
  if (!signers.ok()) return signers.status();

  absl::Status status;
  std::vector<List> all;
  for (const Crl& crl : *crls) {
    X509* const signer = FindSigner(crl.get(), *signers);
    if (signer == nullptr) {
      status.Update(absl::InvalidArgumentError(absl::StrCat(
          "the list of \"", NameText(X509_CRL_get_issuer(crl.get())),
          "\" is not signed by a trusted CA; remove that list, or add its CA to --authority")));
      continue;
    }
    const ASN1_TIME* const due = X509_CRL_get0_nextUpdate(crl.get());
    all.push_back({.issuer = absl::AsciiStrToLower(NameText(X509_get_subject_name(signer))),
                   .key_id = TextOf(X509_get0_subject_key_id(signer)),
                   .public_key = PublicKeyOf(signer),
                   .number = NumberOf(crl.get(), NID_crl_number),
                   .this_update = SecondsOf(X509_CRL_get0_lastUpdate(crl.get())),
                   .serials = SerialsIn(crl.get(), /*lifted=*/false),
                   .next_update = due == nullptr ? kNever : SecondsOf(due),
                   .is_delta = X509_CRL_get_ext_by_NID(crl.get(), NID_delta_crl, -1) >= 0,
                   .base_number = NumberOf(crl.get(), NID_delta_crl),
                   .lifted = SerialsIn(crl.get(), /*lifted=*/true),
                   .scope = ScopeOf(crl.get())});
  }
  std::vector<List> lists = Combine(all);
  warning_ = DescribeDropped(all, lists);
  for (const List& list : lists) {
    if (list.IsCompleteWith(lists)) continue;
    status.Update(absl::InvalidArgumentError(
        absl::StrCat("contains a delta list without its base; add the newest full list of \"",
                     list.issuer, "\" with the same scope")));
  }
  // Such a delta still revokes certificates, but cannot stand for a CA that has no full list.
  std::erase_if(lists, [&all](const List& list) {
    return std::none_of(all.begin(), all.end(), [&list](const List& full) {
      return !full.is_delta && full.HasSameIssuer(list);
    });
  });
  status.Update(RemoveOutdated(&lists));

  std::vector<List> omitted = lists_;
  std::erase_if(omitted, [&lists](const List& old) {
    return std::any_of(lists.begin(), lists.end(), [&old](const List& list) {
      return list == old || (!list.is_delta && list.HasSameScope(old));
    });
  });
  for (const List& old : omitted) {
    const bool is_trusted = std::any_of(
        signers->begin(), signers->end(),
        [&old](const Certificate& ca) { return PublicKeyOf(ca.get()) == old.public_key; });
    if (!is_trusted || old.CountMissingFrom(lists) == 0) continue;
    status.Update(absl::InvalidArgumentError(absl::StrCat(
        "lacks the list of \"", old.issuer,
        "\", or a part of it; add that list, or restart the node if the CA no longer issues it")));
  }
  if (!status.ok()) lists.insert(lists.end(), omitted.begin(), omitted.end());
  lists_ = std::move(lists);
  return status;
}

bool Revocations::Contains(X509* certificate) const {
  const std::string serial = TextOf(X509_get0_serialNumber(certificate));
  return std::any_of(lists_.begin(), lists_.end(), [&](const List& list) {
    if (!list.serials.contains(serial)) return false;
    const std::string key_id = TextOf(X509_get0_authority_key_id(certificate));
    return list.issuer == absl::AsciiStrToLower(NameText(X509_get_issuer_name(certificate))) &&
           (key_id.empty() || list.key_id.empty() || key_id == list.key_id);
  });
}

size_t Revocations::size() const {
  size_t count = 0;
  for (const List& list : lists_) count += list.serials.size();
  return count;
}

int64_t Revocations::next_update() const {
  int64_t first = kNever;
  for (const List& list : lists_) first = std::min(first, list.next_update);
  return first;
}

}  // namespace lockd::tls

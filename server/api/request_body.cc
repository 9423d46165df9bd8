#include "server/api/request_body.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/lock_mode.h"
#include "protocol/base/text.h"
#include "protocol/enum_wire.h"
#include "protocol/limits.h"
#include "protocol/view/json.h"

namespace lockd::api {
namespace {

constexpr size_t kDepthMax = 3;  // {"locks": [{...}]}
constexpr size_t kKeysMax = 32;  // of one object; finding a key takes linear time
constexpr size_t kSecretBytesMin = 16;
constexpr size_t kSecretBytesMax = 256;
constexpr size_t kQuotedBytesMax = 32;
// Only the leader can check the range, because it is a setting.
constexpr char kTtlRange[] = "the range that the cluster allows, by default 1000..3600000";

std::string Quoted(absl::string_view text) {
  return absl::StrCat("\"", EscapeName(text.substr(0, kQuotedBytesMax)),
                      text.size() > kQuotedBytesMax ? "...\"" : "\"");
}

// Checks a body before it becomes a tree, which would hide repeated keys and has no limits.
class ShapeCheck final : public Json::json_sax_t {
 public:
  bool null() override { return true; }
  bool boolean(bool /*value*/) override { return true; }
  bool number_integer(number_integer_t /*value*/) override { return true; }
  bool number_unsigned(number_unsigned_t /*value*/) override { return true; }
  bool number_float(number_float_t /*value*/, const string_t& /*text*/) override { return true; }
  bool string(string_t& /*value*/) override { return true; }
  bool binary(binary_t& /*value*/) override { return true; }
  bool start_object(size_t /*size*/) override { return Enter(); }
  bool start_array(size_t /*size*/) override { return Enter(); }
  bool end_object() override { return Leave(); }
  bool end_array() override { return Leave(); }

  bool key(string_t& name) override {
    std::vector<std::string>& keys = open_.back();
    if (std::find(keys.begin(), keys.end(), name) != keys.end()) {
      return Fail(absl::StrCat("the key ", Quoted(name), " appears twice"));
    }
    keys.push_back(name);
    return keys.size() <= kKeysMax || Fail(absl::StrCat("an object has over ", kKeysMax, " keys"));
  }
  // The library's message quotes the input, which may be a secret.
  bool parse_error(size_t position, const std::string& /*token*/,
                   const Json::exception& /*error*/) override {
    return Fail(absl::StrCat("the body is not valid JSON in UTF-8; see byte ", position));
  }

  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  bool Enter() {
    open_.emplace_back();
    return open_.size() <= kDepthMax ||
           Fail(absl::StrCat("the body is nested more than ", kDepthMax, " levels deep"));
  }
  bool Leave() {
    open_.pop_back();
    return true;
  }
  bool Fail(std::string error) {
    error_ = std::move(error);
    return false;
  }

  std::vector<std::vector<std::string>> open_;  // the keys of each open object or array
  std::string error_;
};

absl::StatusOr<Json> ParseJson(absl::string_view body) {
  // The library takes a zero byte for the end of the input.
  if (absl::StrContains(body, '\0')) return absl::InvalidArgumentError("the body has a zero byte");
  const char* const end = body.data() + body.size();
  ShapeCheck check;
  if (!Json::sax_parse(body.data(), end, &check)) return absl::InvalidArgumentError(check.error());
  return Json::parse(body.data(), end);
}

// Reads the fields of one object. After the first error, the results are meaningless.
class FieldReader {
 public:
  // `path` precedes keys in messages. `object` and `status` must outlive this object.
  FieldReader(const Json& object, std::string path, std::initializer_list<absl::string_view> keys,
              absl::Status* status)
      : object_(object), path_(std::move(path)), status_(*status) {
    if (!object.is_object()) {
      Fail(path_.empty() ? "the body" : "", " must be a JSON object");
      return;
    }
    for (auto field = object.begin(); field != object.end(); ++field) {
      if (std::find(keys.begin(), keys.end(), field.key()) != keys.end()) continue;
      Fail(Quoted(field.key()),
           absl::StrCat(" is not a known key; allowed: ", absl::StrJoin(keys, ", ")));
    }
  }

  // Many serializers write an absent member as null.
  [[nodiscard]] const Json* Find(const char* key) const {
    const auto field = object_.find(key);
    return field == object_.end() || field->is_null() ? nullptr : &*field;
  }

  std::optional<std::string> Text(const char* key, size_t bytes_min = 0,
                                  size_t bytes_max = SIZE_MAX) {
    const Json* const field = Find(key);
    if (field == nullptr) return std::nullopt;
    if (!field->is_string()) {
      Fail(key, " must be a string");
      return std::nullopt;
    }
    const auto& text = field->get_ref<const std::string&>();
    CheckSize(key, text, bytes_min, bytes_max);
    return text;
  }

  // A double is exact for all numbers in range. Some languages write 1000 as 1000.0.
  // `range` replaces `min` and `max` in the message.
  std::optional<int64_t> Number(const char* key, int64_t min, int64_t max,
                                const char* range = nullptr) {
    const Json* const field = Find(key);
    if (field == nullptr) return std::nullopt;
    if (field->is_number()) {
      const auto number = field->get<double>();
      const bool fits = number >= static_cast<double>(min) && number <= static_cast<double>(max);
      if (fits && std::trunc(number) == number) return static_cast<int64_t>(number);
    }
    Fail(key, absl::StrCat(" must be a whole number in ",
                           range != nullptr ? std::string(range) : absl::StrCat(min, "..", max)));
    return std::nullopt;
  }

  void CheckSize(const char* key, const std::string& text, size_t min, size_t max) {
    if (text.size() >= min && text.size() <= max) return;
    Fail(key, absl::StrCat(" has ", text.size(), " bytes; allowed: ", min, "..", max));
  }

  void Fail(absl::string_view key, absl::string_view problem) {
    const char* const dot = path_.empty() || key.empty() ? "" : ".";
    status_.Update(absl::InvalidArgumentError(absl::StrCat(path_, dot, key, problem)));
  }

 private:
  const Json& object_;
  const std::string path_;
  absl::Status& status_;
};

LockMode ReadMode(FieldReader& fields, LockMode fallback) {
  const std::optional<std::string> name = fields.Text("mode");
  if (!name) return fallback;
  std::vector<absl::string_view> names;
  for (const LockModeRow& row : kLockModes) {
    if (row.name == *name) return row.mode;
    names.push_back(row.name);
  }
  fields.Fail("mode",
              absl::StrCat(" is ", Quoted(*name), "; allowed: ", absl::StrJoin(names, ", ")));
  return fallback;
}

// An AcquireRequest has the fields of its first claim.
template <typename Claim>
void ReadClaim(FieldReader& fields, Claim* claim) {
  const std::optional<std::string> escaped = fields.Text("name");
  if (!escaped) fields.Fail("name", " is missing");
  const absl::StatusOr<std::string> name = UnescapeName(escaped.value_or(""));
  if (!name.ok()) {
    fields.Fail("name", R"( has a backslash that does not start \xNN; write a backslash as \x5c)");
  }
  claim->set_name(name.value_or(""));
  fields.CheckSize("name", claim->name(), 1, kLockNameBytesMax);

  const std::optional<int64_t> of = fields.Number("of", 1, kPermitsMax);
  const std::optional<int64_t> permits = fields.Number("permits", 1, of.value_or(kPermitsMax));
  const LockMode mode = ReadMode(fields, of || permits ? LockMode::kPermits : LockMode::kExclusive);
  claim->set_mode(WireOf(mode));
  if (mode != LockMode::kPermits) {
    if (of || permits) fields.Fail(of ? "of" : "permits", " needs the mode \"permits\"");
    return;
  }
  if (!of) fields.Fail("of", " is missing; it is the number of permits that the semaphore has");
  claim->set_of(static_cast<uint64_t>(of.value_or(0)));
  claim->set_permits(static_cast<uint64_t>(permits.value_or(1)));
}

void ReadLocks(FieldReader& fields, const Json& locks, pb::AcquireRequest* acquire,
               absl::Status* status) {
  for (const char* const key : {"name", "mode", "permits", "of"}) {
    if (fields.Find(key) != nullptr) fields.Fail(key, " cannot be combined with locks");
  }
  if (!locks.is_array() || locks.empty() || locks.size() > kNamesMax) {
    return fields.Fail("locks", absl::StrCat(" must be an array of 1..", kNamesMax, " objects"));
  }
  for (size_t i = 0; i < locks.size(); ++i) {
    FieldReader lock(locks[i], absl::StrCat("locks[", i, "]"), {"name", "mode", "permits", "of"},
                     status);
    if (i == 0) {
      ReadClaim(lock, acquire);
    } else {
      ReadClaim(lock, acquire->add_also());
    }
  }
  // This also keeps the request within one frame.
  size_t bytes = acquire->name().size();
  for (const pb::Claim& claim : acquire->also()) bytes += claim.name().size();
  if (bytes > kNamesBytesMax) {
    fields.Fail("locks", absl::StrCat(" has names of ", bytes,
                                      " bytes in total; allowed: ", kNamesBytesMax));
  }
}

}  // namespace

absl::StatusOr<LeaseRequest> ParseLeaseRequest(absl::string_view body) {
  const absl::StatusOr<Json> json = ParseJson(body);
  if (!json.ok()) return json.status();
  absl::Status status;
  FieldReader fields(
      *json, "",
      {"name", "mode", "permits", "of", "locks", "ttl_ms", "wait_ms", "lock_delay_ms", "owner",
       "value", "secret", "confirm_within_ms", "poll_ms", "at_least_ms", "max_hold_ms"},
      &status);
  LeaseRequest request;
  pb::AcquireRequest& acquire = request.acquire;
  if (const Json* const locks = fields.Find("locks")) {
    ReadLocks(fields, *locks, &acquire, &status);
  } else {
    ReadClaim(fields, &acquire);
  }
  acquire.set_wait_ms(fields.Number("wait_ms", -1, kDurationMsMax).value_or(0));
  acquire.set_lock_delay_ms(fields.Number("lock_delay_ms", 0, kClosedMsMax).value_or(0));
  acquire.set_at_least_ms(fields.Number("at_least_ms", 0, kAtLeastMsMax).value_or(0));
  acquire.set_max_hold_ms(fields.Number("max_hold_ms", 0, kDurationMsMax).value_or(0));
  acquire.set_value(fields.Text("value", 0, kValueBytesMax).value_or(""));
  request.ttl_ms = fields.Number("ttl_ms", 1, kDurationMsMax, kTtlRange).value_or(request.ttl_ms);
  request.owner = fields.Text("owner", 0, kOwnerIdBytesMax).value_or(request.owner);
  request.secret = fields.Text("secret", kSecretBytesMin, kSecretBytesMax).value_or("");
  const int64_t confirm_ms = fields.Number("confirm_within_ms", 0, kDurationMsMax).value_or(0);
  if (confirm_ms < request.ttl_ms) request.confirm_within_ms = confirm_ms;
  request.poll_ms = fields.Number("poll_ms", 0, kDurationMsMax).value_or(0);
  if (request.poll_ms != 0 && request.secret.empty()) {
    fields.Fail("poll_ms", " needs a secret, by which the next request continues the wait");
  }
  if (!status.ok()) return status;
  return request;
}

absl::StatusOr<HandleRequest> ParseHandleRequest(absl::string_view body) {
  const absl::StatusOr<Json> json = ParseJson(body);
  if (!json.ok()) return json.status();
  absl::Status status;
  // The other members of a grant are allowed, so that a caller can send it back whole.
  FieldReader fields(*json, "",
                     {"lease", "unused", "lost", "token", "fence_floor", "previous", "ttl_ms"},
                     &status);
  const auto flag = [&fields](const char* name) {
    const Json* const value = fields.Find(name);
    if (value != nullptr && !value->is_boolean()) fields.Fail(name, " must be true or false");
    return value != nullptr && *value == true;
  };
  const bool is_unused = flag("unused");
  const bool is_lost = flag("lost") && !is_unused;  // Without work, none is half done.
  const std::optional<std::string> text = fields.Text("lease");
  if (!status.ok()) return status;
  if (!text) return absl::InvalidArgumentError("lease is missing");
  pb::SessionTicket ticket;
  if (std::optional<LeaseHandle> lease = ParseLease(*text, &ticket)) {
    const Json* const ttl_ms = fields.Find("ttl_ms");
    const bool fits_ttl =
        ttl_ms == nullptr ||
        (ttl_ms->is_number() && ttl_ms->get<double>() <= static_cast<double>(lease->ttl_ms));
    return HandleRequest{*std::move(lease), is_unused, is_lost, fits_ttl};
  }
  return absl::InvalidArgumentError(
      "lease is malformed; pass it exactly as POST /v1/leases returned it, or as lockctl acquire "
      "wrote it");
}

}  // namespace lockd::api

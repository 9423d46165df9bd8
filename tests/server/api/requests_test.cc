// What the HTTP API accepts: bodies, handles, event ids and routes.
#include <gmock/gmock.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "server/api/lease.h"
#include "server/api/request_body.h"
#include "server/api/routes.h"
#include "server/api/watch_exchange.h"

namespace lockd::api {
namespace {

std::string LocksOf(size_t count, size_t name_bytes) {
  std::string body = R"({"locks":[)";
  for (size_t i = 0; i < count; ++i) {
    absl::StrAppend(&body, i == 0 ? "" : ",", R"({"name":")", std::string(name_bytes, 'a'),
                    R"("})");
  }
  return body + "]}";
}

TEST(ApiBody, ReadsAllFields) {
  const absl::StatusOr<LeaseRequest> request = ParseLeaseRequest(
      R"({"locks":[{"name":"a/%\\xff\u00e4"},{"name":"b","of":3},
                   {"name":"c","mode":"intent-shared"}],
          "ttl_ms":2000.0,"wait_ms":-1,"lock_delay_ms":5,"owner":"o\\","value":"v\\x41"})");
  ASSERT_TRUE(request.ok()) << request.status();
  const pb::AcquireRequest& acquire = request->acquire;
  EXPECT_EQ(acquire.name(), "a/%\xff\xc3\xa4");
  EXPECT_EQ(acquire.mode(), pb::LOCK_MODE_EXCLUSIVE);
  EXPECT_EQ(acquire.also(0).mode(), pb::LOCK_MODE_PERMITS);
  EXPECT_EQ(acquire.also(0).permits(), 1u);
  EXPECT_EQ(acquire.also(0).of(), 3u);
  EXPECT_EQ(acquire.also(1).mode(), pb::LOCK_MODE_INTENT_SHARED);
  EXPECT_EQ(acquire.wait_ms(), -1);
  EXPECT_EQ(acquire.lock_delay_ms(), 5);
  EXPECT_EQ(acquire.value(), "v\\x41");
  EXPECT_EQ(request->owner, "o\\");
  EXPECT_EQ(request->ttl_ms, 2'000);
  EXPECT_TRUE(ParseLeaseRequest(LocksOf(kNamesMax, kNamesBytesMax / kNamesMax)).ok());
}

TEST(ApiBody, SaysWhatIsWrongAndNeverQuotesTheSecret) {
  std::string many_keys = "{";
  for (int i = 0; i < 40; ++i) absl::StrAppend(&many_keys, "\"k", i, "\":0,");
  const std::pair<std::string, std::string> rows[] = {
      {"", "not valid JSON"},
      {R"({"secret":"hunter2hunter2hunter2)", "not valid JSON"},
      {"{\"name\":\"\xff\"}", "not valid JSON in UTF-8"},
      {std::string(R"({"name":"a"})") + '\0' + "x", "zero byte"},
      {"[]", "the body must be a JSON object"},
      {std::string(60'000, '['), "nested more than 3"},
      {many_keys, "over 32 keys"},
      {R"({"name":"a","name":"b"})", "\"name\" appears twice"},
      {R"({"name":"a","wait":5})", "\"wait\" is not a known key"},
      {R"({"locks":[{"name":"a"},{"name":"b","mod":"shared"}]})",
       "locks[1].\"mod\" is not a known"},
      {"{}", "name is missing"},
      {R"({"name":""})", "name has 0 bytes"},
      {R"({"name":"a\\b"})", "write a backslash as"},
      {R"({"name":"a","secret":7})", "secret must be a string"},
      {R"({"name":"a","secret":""})", "secret has 0 bytes"},
      {R"({"name":"a","secret":"hunter2hunter2!"})", "secret has 15 bytes; allowed: 16..256"},
      {R"({"name":"a","ttl_ms":"1000"})", "ttl_ms must be a whole number"},
      {R"({"name":"a","ttl_ms":1.5})", "ttl_ms must be a whole number"},
      {R"({"name":"a","wait_ms":18446744073709551615})", "wait_ms must be a whole number"},
      {R"({"name":"a","mode":"read"})", "allowed: exclusive, shared"},
      {R"({"name":"a","permits":2})", "of is missing"},
      {R"({"name":"a","permits":3,"of":2})", "permits must be a whole number in 1..2"},
      {R"({"name":"a","mode":"shared","of":2})", "of needs the mode"},
      {R"({"mode":"shared","locks":[{"name":"a"}]})", "mode cannot be combined"},
      {R"({"locks":["a"]})", "locks[0] must be a JSON object"},
      {LocksOf(0, 1), "array of 1..128"},
      {LocksOf(kNamesMax + 1, 1), "array of 1..128"},
      {LocksOf(1, kLockNameBytesMax + 1), "locks[0].name has 1025 bytes"},
      {LocksOf(33, kLockNameBytesMax), "bytes in total"},
  };
  for (const auto& [body, expected] : rows) {
    const std::string message(ParseLeaseRequest(body).status().message());
    EXPECT_THAT(message, ::testing::HasSubstr(expected)) << body.substr(0, 80);
    EXPECT_THAT(message, ::testing::Not(::testing::HasSubstr("hunter2")));
  }
}

std::string NonceOf(const std::string& fields, const std::string& principal = "p") {
  const std::string body = absl::StrCat(R"({"secret":"0123456789abcdef",)", fields, "}");
  return absl::BytesToHexString(DeriveNonce(principal, ParseLeaseRequest(body).value()));
}

TEST(ApiLease, TheNonceDependsOnThePrincipalAndOnAllButTheWait) {
  std::set<std::string> nonces = {NonceOf(R"("name":"a")", "q")};
  for (const char* const fields :
       {R"("name":"a")", R"("name":"b")", R"("name":"a","mode":"shared")", R"("name":"a","of":2)",
        R"("name":"a","of":2,"permits":2)", R"("name":"a","ttl_ms":5000)",
        R"("name":"a","lock_delay_ms":1)", R"("name":"a","owner":"x","value":"y")",
        R"("name":"a","owner":"xy")", R"("locks":[{"name":"a"},{"name":"b"}])"}) {
    EXPECT_TRUE(nonces.insert(NonceOf(fields)).second) << fields;
  }
  EXPECT_EQ(NonceOf(R"("wait_ms":5,"locks":[{"name":"a"}])"), NonceOf(R"("name":"a")"));
  EXPECT_EQ(NonceOf(R"("locks":[{"name":"b"},{"name":"a"}])"),
            NonceOf(R"("locks":[{"name":"a"},{"name":"b"}])"));
  // Nodes of different versions must agree.
  EXPECT_EQ(NonceOf(R"("name":"a")"), "4413c6aedad34949534368e614c59210");
}

// Otherwise a request with another option would get the lease of an earlier one.
TEST(ApiLease, EveryFieldOfAnAcquireChangesTheNonceOrIsNotInTheApi) {
  const std::string base = R"("name":"a")";
  const std::map<std::string, std::pair<std::string, std::string>> differing_bodies = {
      {"name", {base, R"("name":"b")"}},
      {"mode", {base, base + R"(,"mode":"shared")"}},
      {"permits", {base + R"(,"of":2)", base + R"(,"of":2,"permits":2)"}},
      {"of", {base + R"(,"of":2)", base + R"(,"of":3)"}},
      {"also", {base, R"("locks":[{"name":"a"},{"name":"b"}])"}},
      {"lock_delay_ms", {base, base + R"(,"lock_delay_ms":1)"}},
      {"at_least_ms", {base, base + R"(,"at_least_ms":1)"}},
      {"max_hold_ms", {base, base + R"(,"max_hold_ms":1)"}},
      {"value", {base, base + R"(,"value":"v")"}},
  };
  for (int i = 0; i < lockd::pb::AcquireRequest::descriptor()->field_count(); ++i) {
    const std::string name(lockd::pb::AcquireRequest::descriptor()->field(i)->name());
    if (const auto bodies = differing_bodies.find(name); bodies != differing_bodies.end()) {
      EXPECT_NE(NonceOf(bodies->second.first), NonceOf(bodies->second.second)) << name;
    } else if (name != "wait_ms") {  // A retry may send what remains of it.
      const auto request = ParseLeaseRequest(absl::StrCat("{", base, ",\"", name, "\":1}"));
      EXPECT_THAT(request.status().ToString(), ::testing::HasSubstr("is not a known key"))
          << "add " << name << " to DeriveNonce and to this test";
    }
  }
}

TEST(ApiLease, TheLeasesThatVersion030WroteKeepTheirMeaning) {
  pb::SessionTicket ticket;
  const std::string text =
      "lease_01006090bc5d0003298425ffe3378a358f94366783aa7f81c0d40100000000009448f45a";
  const LeaseHandle handle = ParseLease(text, &ticket).value_or(LeaseHandle());
  EXPECT_EQ(handle.session_id, 216275846571229185u);
  EXPECT_EQ(handle.ttl_ms, 120'000);
  EXPECT_EQ(FormatHandle(handle), text);
  const std::string file =
      "lockd-lease:lockd1.noeYqAipptSV0aWdoXcQg4CAg8m3l4ADGhByENJV-TJSyb4b-"
      "Bb0BiReIgNqb2Io4NQDOAFAAVIsCg0KAhABEgFiGAEo4KcSEhsIhICAg8m3l4ADGISAgIPJt5eAAyDDASijqRI\n";
  const LeaseHandle stored = ParseLease(file, &ticket).value_or(LeaseHandle());
  EXPECT_EQ(stored.session_id, 216275846571229187u);
  EXPECT_EQ(stored.ttl_ms, 60'000);
  EXPECT_EQ(stored.max_hold_ms, 300'000);
}

TEST(ApiLease, AnAlteredHandleIsRefused) {
  const LeaseHandle handle{kIdMax, std::string(kNonceBytes, '\xff'), 10'000};
  const std::string text = FormatHandle(handle);
  EXPECT_EQ(ParseHandle(text), handle);
  for (size_t i = 0; i < text.size(); ++i) {
    std::string altered = text;
    altered[i] = text[i] == '0' ? '1' : '0';
    EXPECT_FALSE(ParseHandle(altered)) << i;
    EXPECT_FALSE(ParseHandle(text.substr(0, i))) << i;
  }
  EXPECT_FALSE(ParseHandle(text + "00"));
}

TEST(ApiRoutes, RefusesBeforeAskingTheNode) {
  const auto status = [](const http::Request& request) {
    if (const auto refusal = CheckRoute(request)) return refusal->status;
    LinkState link;
    const ExchangeOrResponse made = MakeExchange(request, &link);
    return made.index() == 0 ? 0 : std::get<http::Response>(made).status;
  };
  const auto post = [&](const char* target, const char* type) {
    return status(
        {.method = "POST", .target = target, .content_type = type, .body = R"({"name":"a"})"});
  };
  EXPECT_EQ(post("/v1/leases", "Application/JSON ; charset=utf-8"), 0);
  EXPECT_EQ(post("/v1/leases", ""), 415);
  EXPECT_EQ(post("/v1/leases", "text/plain; application/json"), 415);
  EXPECT_EQ(post("/v1/leases?secret=x", "application/json"), 400);
  EXPECT_EQ(post("/v1/leases/renew", "application/json"), 400);
  EXPECT_EQ(post("/v1/locks", "application/json"), 405);
  const std::pair<const char*, int> gets[] = {
      {"/v1/locks/a/b%25", 0},   {"/v1/locks/?name=..", 0},  {"/v1/watch?name=a", 0},
      {"/v1/openapi.json", 200}, {"/v1/locks/", 400},        {"/v1/locks/a%", 400},
      {"/v1/locks/a?b", 400},    {"/v1/locks?prefx=a", 400}, {"/v1/watch?name=a&prefix=a", 400},
      {"/v1/leases", 405},       {"/metrics", 404}};
  for (const auto& [target, expected] : gets) {
    EXPECT_EQ(status({.method = "GET", .target = target}), expected) << target;
  }
  for (const char* const id : {"x", "1.", "1.0", "-1", "+1", "1.2.3", "9223372036854775808"}) {
    EXPECT_EQ(status({.method = "GET", .target = "/v1/watch", .last_event_id = id}), 400) << id;
  }
}

}  // namespace
}  // namespace lockd::api

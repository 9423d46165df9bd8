// Tests short and streamed lists of locks, and how tables fit the screen.
#include "tools/lockctl/view/lock_list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

std::vector<LockRecord> Held(const std::vector<std::string>& names) {
  std::vector<LockRecord> locks(names.size());
  for (size_t i = 0; i < names.size(); ++i) {
    locks[i].lock_id = names[i];
    locks[i].held = true;
  }
  return locks;
}

std::vector<std::string> Names(const std::string& json) {
  std::vector<std::string> names;
  for (const auto& lock : nlohmann::json::parse(json)) names.push_back(lock["lock_id"]);
  return names;
}

TEST(LockList, AShortListIsSortedAndOneArray) {
  std::ostringstream out;
  LockList list(out, true, {}, 4);
  EXPECT_TRUE(list.Add(Held({"d", "b"})).ok());
  EXPECT_TRUE(list.Add(Held({"c", "a"})).ok());
  EXPECT_EQ(out.str(), "");
  list.End();
  EXPECT_THAT(Names(out.str()), ::testing::ElementsAre("a", "b", "c", "d"));
  EXPECT_THAT(out.str(), EndsWith("]\n"));
}

TEST(LockList, ALongListIsPrintedWhileItComes) {
  std::ostringstream out;
  LockList list(out, true, {}, 4);
  EXPECT_TRUE(list.Add(Held({"e", "d", "c", "b", "a"})).ok());
  EXPECT_THAT(out.str(), HasSubstr("\"a\""));
  EXPECT_TRUE(list.Add(Held({"f"})).ok());
  EXPECT_THAT(out.str(), HasSubstr("\"f\""));
  list.End();
  EXPECT_EQ(Names(out.str()).size(), 6u);
}

TEST(LockList, NothingIsAnEmptyArrayAndASentence) {
  for (const bool json : {true, false}) {
    std::ostringstream out;
    LockList list(out, json, {});
    EXPECT_TRUE(list.Add({}).ok());
    list.End();
    EXPECT_EQ(out.str(), json ? "[]\n" : "no lock is held\n");
  }
}

TEST(LockList, StartsOverAsLongAsNothingIsPrinted) {
  std::ostringstream out;
  LockList list(out, true, {}, 2);
  EXPECT_TRUE(list.Add(Held({"old"})).ok());
  EXPECT_TRUE(list.StartOver().ok());
  EXPECT_TRUE(list.Add(Held({"a", "b", "c"})).ok());
  EXPECT_TRUE(absl::IsUnavailable(list.StartOver()));
  list.End();
  EXPECT_THAT(Names(out.str()), ::testing::ElementsAre("a", "b", "c"));
}

TEST(SessionList, IsSortedWhenShortAndPrintedWhileItComesWhenLong) {
  std::vector<SessionRecord> page(2);
  page[0].session_id = SessionId(10);
  page[1].session_id = SessionId(9);
  for (const bool is_long : {false, true}) {
    std::ostringstream out;
    SessionList list(out, true, {}, is_long ? 1 : 2);
    EXPECT_TRUE(list.Add(page).ok());
    EXPECT_EQ(out.str().empty(), !is_long);
    list.End();
    const auto sessions = nlohmann::json::parse(out.str());
    ASSERT_EQ(sessions.size(), 2u);
    EXPECT_EQ(sessions[0]["session_id"], is_long ? "10" : "9");
  }
}

TEST(SessionList, ShowsThePrincipalAndTheConnectionWithin80Columns) {
  SessionRecord session;
  session.session_id = SessionId(215'883'589'621'907'459);
  session.owner_id = std::string(200, 'o');
  session.principal = "billing-1";
  session.address = "192.168.100.200:50112";
  session.tls = true;
  const auto print = [&](size_t columns) {
    std::ostringstream out;
    SessionList list(out, false, {.columns = columns});
    EXPECT_TRUE(list.Add({session}).ok());
    list.End();
    return out.str();
  };
  EXPECT_THAT(print(400), ::testing::ContainsRegex("billing-1 +192.168.100.200:50112 +yes"));
  EXPECT_THAT(print(80), ::testing::ContainsRegex("billing-1 +yes\n.no room for .*ADDRESS"));
  std::istringstream lines(print(80));
  for (std::string line; std::getline(lines, line);) EXPECT_LE(cli::ColumnsOf(line), 80u) << line;
}

TEST(LockList, EndsWhenNobodyReadsIt) {
  std::ostringstream out;
  out.setstate(std::ios::badbit);
  LockList list(out, true, {}, 0);
  EXPECT_FALSE(list.Add(Held({"a"})).ok());
}

TEST(Table, CutsLongCellsToFitTheScreen) {
  std::ostringstream out;
  LockList list(out, false, {.shows_unicode = true, .columns = 80});
  EXPECT_TRUE(list.Add(Held({std::string(200, 'n'), "ä"})).ok());
  list.End();
  std::istringstream lines(out.str());
  for (std::string line; std::getline(lines, line);) EXPECT_LE(cli::ColumnsOf(line), 80u) << line;
  EXPECT_THAT(out.str(), HasSubstr("n…n"));
  EXPECT_THAT(out.str(), HasSubstr("\nä  "));
}

TEST(Table, LaterPagesWithWiderCellsStillFit) {
  Table table({"LOCK", "STATUS"}, {.shows_unicode = true, .columns = 40}, {0});
  table.Add({"a", "held"});
  EXPECT_EQ(table.Take(), "LOCK  STATUS\na     held\n");
  table.Add({std::string(50, 'n'), "oldest delayed"});
  EXPECT_EQ(table.Take(), "nnnnnnnnnnnn…nnnnnnnnnnn  oldest delayed\n");
}

TEST(LockList, AListThatFailsReportsWhetherItPrintedAnything) {
  std::ostringstream out;
  LockList list(out, false, {}, 1);
  EXPECT_TRUE(list.Add(Held({"a"})).ok());
  EXPECT_FALSE(list.has_printed());
  EXPECT_TRUE(list.Add(Held({"b"})).ok());
  EXPECT_TRUE(list.has_printed());
}

TEST(Table, GoesOnBelowItselfWhereNothingMayBeCut) {
  const auto filled = [](size_t columns) {
    Table table({"NODE", "ROLE", "TERM"}, {.shows_unicode = true, .columns = columns});
    table.Add({"1", "leader", "7"});
    table.Add({"2", "is not up"});
    return table.Take();
  };
  const std::string whole =
      "NODE  ROLE    TERM\n"
      "1     leader  7\n"
      "2     is not up\n";
  EXPECT_EQ(filled(0), whole);
  EXPECT_EQ(filled(18), whole);
  EXPECT_EQ(filled(17),
            "NODE  ROLE\n"
            "1     leader\n"
            "2     is not up\n"
            "\n"
            "NODE  TERM\n"
            "1     7\n");
}

}  // namespace
}  // namespace lockd::lockctl

// Segments as each version of the log format wrote them: what a stored data directory holds.
#include "tests/consensus/storage/log_fixture.h"
#include "tests/support/golden.h"

namespace lockd::storage {
namespace {

class GoldenWal : public LogTest {
 protected:
  // Every kind of record that stands in a log that is in use: votes, entries, a suffix that is
  // replaced, the cluster's id, and a seal with the segment that it names.
  void WriteAll() {
    BeginFormat2();
    SetState(1, 2, 0);
    Append(1, 3, 1);
    Append(3, 4, 2, 600);
    Write({.cluster_id = ClusterId(0x5555)});
    Write({.hard_state = MakeHardState(2, 0, 4),
           .entries = {MakeEntry(5, 2, 0), MakeEntry(6, 2, 40)}});
    Append(7, 7, 2, 900);
  }
  // Continues that log in format 3: the move, which repeats the entries, two writes in flight, and
  // a switch.
  void WriteFormat3() {
    options_.segment_bytes = 12 * kDiskBlockBytes;
    Open();
    Write({.entries = {MakeEntry(8, 2)}});
    std::vector<std::unique_ptr<WriteJob>> jobs;
    for (const LogWrite& write :
         {LogWrite{.entries = {MakeEntry(9, 2, 5000)}}, LogWrite{.base = MakeBase(2, 1)}}) {
      jobs.push_back(opened_.store->Plan(write));
      model_.Apply(write);
    }
    for (std::unique_ptr<WriteJob>& job : jobs) {
      job->Run();
      ASSERT_TRUE(opened_.store->Complete(std::move(job)).ok());
      ASSERT_TRUE(opened_.store->TakeAcknowledged());
    }
    Append(10, 10, 3);
    opened_ = OpenedLog();
  }
  static std::string NameOf(uint64_t life) { return absl::StrCat("wal-v2-segment-", life, ".hex"); }
};

TEST_F(GoldenWal, TheTestsWriteFormat2AsItWasReleased) {
  WriteAll();
  for (const uint64_t life : {1u, 2u}) {
    EXPECT_EQ(testing::ToGoldenDump(testing::ReadGolden(NameOf(life), disk_.Contents(Path(life)))),
              testing::ToGoldenDump(disk_.Contents(Path(life))));
  }
}

TEST_F(GoldenWal, Format2IsReadAsItWasReleased) {
  WriteAll();
  for (const uint64_t life : {1u, 2u}) {
    disk_.SetContents(Path(life), testing::ReadGolden(NameOf(life), ""));
  }
  ReopenAndExpectAll();
  EXPECT_EQ(model_.cluster_id, ClusterId(0x5555));
  EXPECT_EQ(model_.last(), 7u);
}

TEST_F(GoldenWal, Format3IsWrittenAndReadAsItWasReleased) {
  WriteAll();
  WriteFormat3();
  for (const uint64_t life : {3u, 4u}) {
    const std::string written = disk_.Contents(Path(life));
    const std::string golden =
        testing::ReadGolden(absl::StrCat("wal-v3-segment-", life, ".hex"), written);
    EXPECT_EQ(testing::ToGoldenDump(golden), testing::ToGoldenDump(written));
    disk_.SetContents(Path(life), golden);
  }
  ReopenAndExpectAll();
  EXPECT_EQ(model_.last(), 10u);
}

}  // namespace
}  // namespace lockd::storage

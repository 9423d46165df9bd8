// The bytes on disk are those of the example in docs/internals/storage.md, so that a change of the
// format cannot go unnoticed, nor the page be wrong.
#include "consensus/storage/wal_format.h"

#include "tests/consensus/storage/log_fixture.h"
#include "tests/consensus/storage/readme_example.h"
#include "tests/support/golden.h"

namespace lockd::storage {
namespace {

TEST_F(LogTest, TheExampleInTheReadmeIsWhatIsWritten) {
  OpenWithRoomFor(/*batches=*/6);
  Write({.hard_state = MakeHardState(3, 2, 0),
         .entries = {{.term = raft::Term(3),
                      .index = raft::Index(1),
                      .kind = raft::EntryKind::kNoop,
                      .time = ClusterTime(0),
                      .payload = ""},
                     {.term = raft::Term(3),
                      .index = raft::Index(2),
                      .kind = raft::EntryKind::kCommand,
                      .time = ClusterTime(1500),
                      .payload = "resource1"}}});
  const std::string segment = disk_.Contents(Path(1));
  EXPECT_EQ(lockd::testing::HexDump(segment.substr(0, 4096), 4),
            ExampleInReadme("<!-- example: head -->"));
  EXPECT_EQ(lockd::testing::HexDump(segment.substr(8192, 4096), 4),
            ExampleInReadme("<!-- example: batch -->"));
  EXPECT_EQ(segment.substr(4096, 4096), segment.substr(0, 4096)) << "the head's copy";
  EXPECT_EQ(segment.substr(12288, 4096), segment.substr(8192, 4096)) << "the batch's copy";
}

}  // namespace
}  // namespace lockd::storage

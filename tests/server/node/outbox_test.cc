#include "server/node/outbox.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace lockd::node {
namespace {

TEST(Outbox, AConnectionThatIsPutFirstKeepsItsFramesTogether) {
  Outbox outbox;
  const FrameHeader header{.opcode = Opcode::kPing, .flags = 0, .group = {}, .request_id = 1};
  const auto send = [&](uint64_t connection) {
    outbox.SendToClient(ConnectionId{connection}, header, "");
  };
  for (const uint64_t connection : {1u, 2u, 3u}) send(connection);
  outbox.PutFirst(ConnectionId{3});
  outbox.PutFirst(ConnectionId{3});
  outbox.PutFirst(ConnectionId{4});  // has no output
  for (const uint64_t connection : {3u, 1u, 3u}) send(connection);

  NodeActions actions;
  outbox.Take(kNeverLocal, &actions);
  std::string frame;
  AppendFrame(frame, header, "");
  std::string sent;
  for (const ClientOutput& output : actions.clients) {
    absl::StrAppend(&sent, output.connection, ":", output.bytes.size() / frame.size(), " ");
  }
  EXPECT_EQ(sent, "3:3 2:1 1:2 ");
}

}  // namespace
}  // namespace lockd::node

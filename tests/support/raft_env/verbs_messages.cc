// Verbs for messages in flight.
#include "tests/support/raft_env/verbs.h"

#include "absl/strings/str_cat.h"
#include "tests/support/raft/describe.h"

namespace lockd::raft_env {
namespace {

absl::Status Deliver(RaftEnv& env, datadriven::Arguments& args) {
  const bool twice = args.Flag("twice");
  const Selection selection = Selection::Take(args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  Network& network = env.network();
  const std::vector<raft::Message> messages = network.Take(selection.Apply(network.in_flight()));
  if (messages.empty()) env.Print("no such message is in flight");
  for (const raft::Message& message : messages) {
    env.Deliver(message);
    if (twice) env.Deliver(message);
  }
  return absl::OkStatus();
}

absl::Status Drop(RaftEnv& env, datadriven::Arguments& args) {
  const Selection selection = Selection::Take(args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  Network& network = env.network();
  const std::vector<raft::Message> messages = network.Take(selection.Apply(network.in_flight()));
  if (messages.empty()) env.Print("no such message is in flight");
  for (const raft::Message& message : messages) env.Trace("lost: ", raft::Describe(message));
  return absl::OkStatus();
}

absl::Status Duplicate(RaftEnv& env, datadriven::Arguments& args) {
  const Selection selection = Selection::Take(args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  Network& network = env.network();
  const std::vector<size_t> positions = selection.Apply(network.in_flight());
  if (positions.empty()) env.Print("no such message is in flight");
  std::vector<raft::Message> copies;
  copies.reserve(positions.size());
  for (const size_t position : positions) copies.push_back(network.in_flight()[position]);
  for (raft::Message& copy : copies) {
    env.Trace("again: ", raft::Describe(copy));
    network.Send(std::move(copy));
  }
  return absl::OkStatus();
}

absl::Status Hold(RaftEnv& env, datadriven::Arguments& args) {
  const Selection selection = Selection::Take(args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  Network& network = env.network();
  std::vector<raft::Message> messages = network.Take(selection.Apply(network.in_flight()));
  if (messages.empty()) env.Print("no such message is in flight");
  for (raft::Message& message : messages) {
    env.Trace("held: ", raft::Describe(message));
    network.Hold(std::move(message));
  }
  return absl::OkStatus();
}

absl::Status Release(RaftEnv& env, datadriven::Arguments& args) {
  const Selection selection = Selection::Take(args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.network().Release(selection);
  return absl::OkStatus();
}

}  // namespace

const Verb kDeliver = {
    "deliver", "[FILTER] [twice]",
    "Delivers messages in flight, in the order of sending. `twice` delivers each one twice. "
    "Messages to crashed members are lost.",
    Deliver};

const Verb kDrop = {"drop", "[FILTER]", "Discards messages in flight.", Drop};

const Verb kDuplicate = {"duplicate", "[FILTER]", "Queues copies of messages behind all others.",
                         Duplicate};

const Verb kHold = {"hold", "[FILTER]", "Hides messages from `deliver` and `stabilize`.", Hold};

const Verb kRelease = {"release", "[FILTER]", "Queues held messages behind all others.", Release};

}  // namespace lockd::raft_env

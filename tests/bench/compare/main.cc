// lockbench-compare implements `lockbench compare`. It also runs the ceiling's nodes.
#include <cstdlib>
#include <iostream>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/output.h"
#include "tests/bench/compare/ceiling/node.h"
#include "tests/bench/compare/command_line.h"
#include "tests/bench/compare/comparison.h"

namespace lockd::compare {
namespace {

int CeilingMain(int argc, char** argv) {
  const auto port = [argv](int i) { return static_cast<uint16_t>(std::atoi(argv[i])); };
  std::vector<uint16_t> followers;
  for (int i = 3; i < argc; ++i) followers.push_back(port(i));
  std::cerr << "ceiling: " << ceiling::RunNode(port(2), followers).message() << "\n";
  return kExitUnavailable;
}

int Main(int argc, char** argv) {
  if (argc > 2 && absl::string_view(argv[1]) == ceiling::kNodeCommand)
    return CeilingMain(argc, argv);
  std::variant<Arguments, cli::Ending> parsed = ParseCommandLine(argc, argv);
  if (const auto* ending = std::get_if<cli::Ending>(&parsed)) return cli::Leave(*ending);
  return RunComparison(std::get<Arguments>(std::move(parsed)));
}

}  // namespace
}  // namespace lockd::compare

int main(int argc, char** argv) {
  return lockd::Finish("lockbench compare", lockd::compare::Main(argc, argv));
}

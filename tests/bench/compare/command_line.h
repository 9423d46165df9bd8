// The command line of `lockbench compare`.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_COMMAND_LINE_H_
#define LOCKD_TESTS_BENCH_COMPARE_COMMAND_LINE_H_

#include <string>
#include <variant>

#include "tests/bench/compare/plan.h"
#include "tools/cli/options.h"

namespace lockd::compare {

struct Arguments {
  Settings settings;  // `builds` is empty unless --lockd was given
  std::string out;
  std::string command;  // the command line, quoted so that it can be pasted into a shell
  bool only_renders = false;
};

[[nodiscard]] std::variant<Arguments, cli::Ending> ParseCommandLine(int argc,
                                                                    const char* const* argv);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_COMMAND_LINE_H_

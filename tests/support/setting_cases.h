// Reads the cases of tests/testdata/setting_cases.txt.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SUPPORT_SETTING_CASES_H_
#define LOCKD_TESTS_SUPPORT_SETTING_CASES_H_

#include <gtest/gtest.h>

#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"

namespace lockd::testing {

struct SettingCase {
  std::string text;
  std::string result;
};

inline std::vector<SettingCase> SettingCases(const std::set<std::string>& kinds) {
  std::vector<SettingCase> cases;
  std::ifstream file("tests/testdata/setting_cases.txt");
  for (std::string line; std::getline(file, line);) {
    const std::vector<std::string> fields = absl::StrSplit(line, " | ");
    if (!kinds.contains(fields[0])) continue;
    cases.push_back({fields.at(1).substr(1, fields.at(1).size() - 2), fields.at(2)});
  }
  EXPECT_FALSE(cases.empty()) << "run the test in the root of the repository";
  return cases;
}

}  // namespace lockd::testing

#endif  // LOCKD_TESTS_SUPPORT_SETTING_CASES_H_

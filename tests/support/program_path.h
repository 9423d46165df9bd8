// ProgramPath: returns the path of a lockd program in this build.
//
// Threading: any thread.
#ifndef LOCKD_TESTS_SUPPORT_PROGRAM_PATH_H_
#define LOCKD_TESTS_SUPPORT_PROGRAM_PATH_H_

#include <string>

namespace lockd::testing {

[[nodiscard]] std::string ProgramPath(const std::string& name);

}  // namespace lockd::testing

#endif  // LOCKD_TESTS_SUPPORT_PROGRAM_PATH_H_

// A header of the embedding program. lockd once had a header with the same path, and must not
// shadow this one.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_EMBEDDING_PROGRAM_CLIENT_OPTIONS_H_
#define LOCKD_TESTS_EMBEDDING_PROGRAM_CLIENT_OPTIONS_H_

struct ProgramOptions {
  const char* lock = "from-outside";
};

#endif  // LOCKD_TESTS_EMBEDDING_PROGRAM_CLIENT_OPTIONS_H_

#include "server/program.h"

// An exception is a bug. It ends the process at once, before any destructor could do harm.
int main(int argc, char** argv) {
  return lockd::RunProgram(argc, argv);
}

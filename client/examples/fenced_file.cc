// A fenced file: it stores the token of the last write, and rejects writes with a smaller token. A
// holder that was paused, and has lost its lock meanwhile, therefore cannot damage the file.
//
//   fenced_file [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>
#include <utility>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/fence_gate.h>

namespace {

// The first line is the token; the text follows.
class FencedFile {
 public:
  explicit FencedFile(std::string path) : path_(std::move(path)) {}

  // The check and the write are atomic: flock excludes other processes on this machine, and rename
  // replaces the whole file.
  [[nodiscard]] bool Write(const std::string& text, lockd::FencingToken token) const {
    const int turn = open((path_ + ".turn").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (turn < 0) return false;
    const bool is_written = flock(turn, LOCK_EX) == 0 && WriteInTurn(text, token);
    close(turn);
    return is_written;
  }
  [[nodiscard]] std::string Read() const {
    std::ifstream file(path_);
    std::string token;
    std::string text;
    std::getline(file, token);
    std::getline(file, text, '\0');
    return text;
  }

 private:
  [[nodiscard]] bool WriteInTurn(const std::string& text, lockd::FencingToken token) const {
    uint64_t number = 0;
    std::ifstream(path_) >> number;
    const lockd::FencingToken last(number);
    lockd::FenceGate gate(last, last, {});
    if (!gate.Admit(token)) return false;
    std::ofstream file(path_ + ".new");
    file << token << '\n' << text;
    file.close();
    return file.good() && std::rename((path_ + ".new").c_str(), path_.c_str()) == 0;
  }

  const std::string path_;
};

int Fail(const std::string& what) {
  std::cerr << "fenced_file: " << what << '\n';
  return 1;
}

int WriteAsTwoHolders(const examples::Arguments& arguments, const FencedFile& file) {
  lockd::BlockingClient client({.endpoints = arguments.endpoints});
  const absl::StatusOr<lockd::BlockingSession> session =
      client.OpenSession({.owner_id = "fenced-file-example"});
  if (!session.ok()) return Fail(std::string(session.status().message()));

  const lockd::AcquireResult first = session->Acquire(
      arguments.lock, {.wait = arguments.wait, .max_hold = std::chrono::milliseconds(200)});
  if (!first.granted()) return Fail(first.ToStatus().ToString());
  if (!file.Write("by the first", first.lock.token())) return Fail("the first write was refused");
  // Suppose that the first holder is paused here. Its max_hold ends, and the lock is granted again.
  const lockd::AcquireResult second = session->Acquire(arguments.lock, {.wait = arguments.wait});
  if (!second.granted()) return Fail(second.ToStatus().ToString());
  if (!file.Write("by the second", second.lock.token())) return Fail("the second was refused");
  // The first holder resumes, unaware that it has lost the lock.
  if (file.Write("too late", first.lock.token())) return Fail("a late write got through");
  std::cout << "the late write was refused, the file says \"" << file.Read() << "\"\n";
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  std::string folder = std::filesystem::temp_directory_path() / "fenced-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) return Fail("no folder for the file");
  const int status = WriteAsTwoHolders(arguments, FencedFile(folder + "/text"));
  std::filesystem::remove_all(folder);
  return status;
}

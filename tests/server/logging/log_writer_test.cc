#include "server/logging/log_writer.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace lockd {
namespace {

class LogPipe : public ::testing::Test {
 protected:
  LogPipe() {
    std::signal(SIGPIPE, SIG_IGN);
    EXPECT_EQ(pipe(ends_.data()), 0);
    fcntl(ends_[1], F_SETPIPE_SZ, 4096);  // the minimum size
    reader_ = fdopen(ends_[0], "r");
  }
  ~LogPipe() override {
    StopReading();
    close(ends_[1]);
  }
  void StopReading() {
    if (reader_ != nullptr) (void)std::fclose(reader_);
    reader_ = nullptr;
  }
  std::string ReadLine() {
    std::array<char, 200> line{};
    const char* const read = std::fgets(line.data(), line.size(), reader_);
    return read == nullptr ? "" : std::string(absl::StripSuffix(read, "\n"));
  }
  [[nodiscard]] int writing_end() const { return ends_[1]; }

  static std::string Told(uint64_t lines) { return absl::StrCat("dropped ", lines, "\n"); }

 private:
  std::array<int, 2> ends_{};
  std::FILE* reader_ = nullptr;
};

TEST_F(LogPipe, NeverWaitsForItsReaderAndCountsWhatIsDropped) {
  constexpr uint64_t kLines = 20'000;
  LogWriter writer(writing_end(), 10'000, Told);
  // Far more than the pipe and the writer hold.
  for (uint64_t i = 0; i < kLines; ++i) {
    writer.Write(absl::StrCat(i, " ", std::string(90, 'x'), "\n"));
  }
  EXPECT_FALSE(writer.Flush(std::chrono::milliseconds(1)));
  uint64_t dropped = 0;
  for (uint64_t next = 0; next < kLines;) {
    const std::string line = ReadLine();
    unsigned long long lines = 0;
    if (std::sscanf(line.c_str(), "dropped %llu", &lines) == 1) {
      dropped += lines;
      next += lines;
    } else {
      ASSERT_EQ(line.substr(0, line.find(' ')), absl::StrCat(next));
      ++next;
    }
  }
  EXPECT_GT(dropped, kLines / 2);
  writer.Write("after\n");
  EXPECT_EQ(ReadLine(), "after");
  EXPECT_TRUE(writer.Flush(std::chrono::minutes(1)));
}

TEST_F(LogPipe, GoesOnWithoutAReader) {
  LogWriter writer(writing_end(), 10'000, Told);
  StopReading();
  for (int i = 0; i < 10; ++i) {
    writer.Write("lost\n");
    EXPECT_TRUE(writer.Flush(std::chrono::minutes(1)));
  }
}

TEST(LogFile, AFailedWriteLeavesNoPartialLine) {
  std::FILE* const file = std::tmpfile();
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  {
    LogWriter writer(fileno(file), 10'000, [](uint64_t) { return "gap\n"; });
    const rlimit small{.rlim_cur = 9, .rlim_max = before.rlim_max};
    setrlimit(RLIMIT_FSIZE, &small);
    writer.Write("first\nsecond\n");
    (void)writer.Flush(std::chrono::minutes(1));
    setrlimit(RLIMIT_FSIZE, &before);
    writer.Write("third\n");
  }
  std::signal(SIGXFSZ, handler);
  std::array<char, 100> content{};
  EXPECT_GT(pread(fileno(file), content.data(), content.size() - 1, 0), 0);
  EXPECT_STREQ(content.data(), "first\nthird\ngap\n");
  (void)std::fclose(file);
}

}  // namespace
}  // namespace lockd

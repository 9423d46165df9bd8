// Shared fixtures for socket and thread tests: a loop that the test runs itself, and the remote end
// of a connection.
//
// Threading: one thread. Other threads post their results to the loop.
#ifndef LOCKD_TESTS_SERVER_NET_LOOP_FIXTURE_H_
#define LOCKD_TESTS_SERVER_NET_LOOP_FIXTURE_H_

#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "gtest/gtest.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/lock.pb.h"

namespace lockd::net {

class LoopTest : public ::testing::Test {
 protected:
  // Runs the loop until the condition holds. Returns false on timeout.
  bool RunUntil(const std::function<bool()>& condition) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition() && io_.run_one_until(end) > 0) {
    }
    return condition();
  }

  boost::asio::io_context io_;

 private:
  // Keeps the loop waiting while only other threads have work.
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_{
      io_.get_executor()};
};

inline std::string FrameOf(Opcode opcode, uint32_t request_id,
                           const google::protobuf::MessageLite& message) {
  std::string bytes;
  AppendFrame(bytes, {.opcode = opcode, .flags = 0, .group = {}, .request_id = request_id},
              message);
  return bytes;
}

inline std::string ClientHelloFrame() {
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  return FrameOf(Opcode::kHello, 0, hello);
}

// The client's end of a connection, which reads everything that arrives. After its destruction, the
// loop may run again only if the stream had ended.
class FarEnd {
 public:
  struct Frame {
    FrameHeader header;
    std::string payload;

    template <typename Message>
    [[nodiscard]] Message As() const {
      Message message;
      EXPECT_TRUE(message.ParseFromString(payload));
      return message;
    }
  };

  FarEnd(boost::asio::io_context* io, const boost::asio::ip::tcp::endpoint& to) : socket_(*io) {
    socket_.connect(to);
    Read();
  }
  FarEnd(const FarEnd&) = delete;
  FarEnd& operator=(const FarEnd&) = delete;

  void Send(const std::string& bytes) { boost::asio::write(socket_, boost::asio::buffer(bytes)); }
  void Close() { socket_.close(); }

  [[nodiscard]] const std::vector<Frame>& frames() const { return frames_; }
  // Returns true if the other side has closed the stream.
  [[nodiscard]] bool is_over() const { return is_over_; }

 private:
  void Read() {
    socket_.async_read_some(boost::asio::buffer(buffer_),
                            [this](boost::system::error_code error, size_t count) {
                              if (error != boost::asio::error::operation_aborted) {
                                OnRead(error.failed(), count);
                              }
                            });
  }
  void OnRead(bool is_over, size_t count) {
    is_over_ = is_over;
    if (is_over) return;
    decoder_.Feed(absl::string_view(buffer_.data(), count));
    FrameView frame;
    while (decoder_.Next(&frame) == FrameDecoder::Result::kFrame) {
      frames_.push_back({frame.header, std::string(frame.payload)});
    }
    Read();
  }

  boost::asio::ip::tcp::socket socket_;
  std::array<char, 1'000> buffer_{};
  FrameDecoder decoder_{kClientFrameBytesMax};
  std::vector<Frame> frames_;
  bool is_over_ = false;
};

}  // namespace lockd::net

#endif  // LOCKD_TESTS_SERVER_NET_LOOP_FIXTURE_H_

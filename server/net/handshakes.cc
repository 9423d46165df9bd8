#include "server/net/handshakes.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/proxy_header.h"
#include "server/net/connection_errors.h"
#include "server/net/listener.h"

namespace lockd::net {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

absl::Status TooMany() {
  return absl::ResourceExhaustedError("too many TLS handshakes are in progress");
}

absl::Status InternalFailure() {
  return absl::UnavailableError("the TLS handshake failed with an internal error");
}

}  // namespace

class Handshakes::Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(Handshakes* owner, uint64_t id, tcp::socket socket, tls::TlsRules rules, bool is_client,
          OnDone on_done)
      : context_(owner->identity_->context()),
        rules_(std::move(rules)),
        is_client_(is_client),
        id_(id),
        owner_(owner),
        socket_(std::move(socket)),
        timer_(socket_.get_executor()),
        timeout_(is_client ? owner->limits_.dial_timeout : owner->limits_.timeout),
        on_done_(std::move(on_done)) {
    ++*owner_->open_sockets_;
  }

  void Start() {
    error_code ignored;
    socket_.non_blocking(true, ignored);
    socket_.set_option(tcp::no_delay(true), ignored);
    if (is_client_) {
      Compute();
    } else {
      BeginWaiting();
      WaitReadable();
    }
  }

  // Returns true if this handshake may be evicted: it is inbound and waits for the peer, which may
  // never send anything.
  [[nodiscard]] bool can_go() const { return is_waiting_ && !is_client_; }

  // Ends the handshake, gives up the socket, and passes `result` to the callback.
  void End(absl::StatusOr<SecuredSocket> result) {
    if (owner_ == nullptr) return;
    Handshakes* const owner = std::exchange(owner_, nullptr);
    const std::shared_ptr<Attempt> self = shared_from_this();
    --*owner->open_sockets_;
    timer_.cancel();
    if (!address_.empty()) owner->Count(result);  // empty if the peer never started TLS
    const bool misses_tls =
        absl::IsFailedPrecondition(result.status()) && !owner->settings().accepts_plain;
    if (absl::IsUnauthenticated(result.status()) || misses_tls) {
      owner->NoteFailure(address_, result.status());
    }
    error_code ignored;
    if (!result.ok()) socket_.close(ignored);
    owner->attempts_.erase(id_);
    owner->workers_.Remove(rank_);
    const OnDone on_done = std::move(on_done_);
    (void)TryForConnection([&] { on_done(std::move(result)); });
  }
  void Abandon() {
    address_.clear();  // It is not a failure.
    on_done_ = [](const absl::StatusOr<SecuredSocket>&) {};
    End(absl::CancelledError());
  }

 private:
  // The result of one step on a worker.
  struct Step {
    std::unique_ptr<tls::TlsCodec> codec;
    absl::Status status{};
    std::string plaintext{};
    std::string output{};
  };

  [[nodiscard]] bool is_begun() const { return is_client_ || codec_ != nullptr; }

  void BeginWaiting() {
    is_waiting_ = true;
    timer_.expires_after(timeout_);
    timer_.async_wait([self = shared_from_this()](const error_code& error) {
      if (error || !self->is_waiting_) return;
      self->End(absl::DeadlineExceededError("does not finish the TLS handshake"));
    });
  }
  // Stops the timer, and keeps the remaining time for the next wait.
  void EndWaiting() {
    if (!std::exchange(is_waiting_, false)) return;
    timeout_ = timer_.expiry() - std::chrono::steady_clock::now();
    timer_.cancel();
  }

  void WaitReadable() {
    socket_.async_wait(tcp::socket::wait_read,
                       [self = shared_from_this()](const error_code& error) {
                         if (self->owner_ == nullptr) return;
                         if (error) {
                           self->End(absl::UnavailableError(error.message()));
                         } else {
                           self->OnReadable();
                         }
                       });
  }

  void OnReadable() {
    std::array<char, 16 * 1024> buffer;
    error_code error;
    const size_t count = socket_.read_some(asio::buffer(buffer), error);
    if (error == asio::error::would_block || error == asio::error::try_again) {
      WaitReadable();
      return;
    }
    if (error) {
      End(absl::UnavailableError("closed the connection before the TLS handshake was done"));
      return;
    }
    received_.append(buffer.data(), count);
    if (!is_begun()) {
      const tls::FirstBytes first = tls::Recognize(received_);
      if (first == tls::FirstBytes::kTooFew) {
        WaitReadable();
        return;
      }
      if (StartsWithProxyHeader(received_)) {
        address_ = RemoteAddressOf(socket_);
        return End(absl::UnauthenticatedError(kSendsProxyHeader));
      }
      if (first == tls::FirstBytes::kOther) {
        End(SecuredSocket{std::move(socket_), nullptr, std::move(received_)});
        return;
      }
      EndWaiting();
      WatchForEnd();
      return ComputeUnlessHeld();
    }
    Compute();
  }

  void ComputeUnlessHeld() {
    if (rules_.wants_node || std::chrono::steady_clock::now() >= owner_->held_until_)
      return Compute();
    timer_.expires_after(std::chrono::milliseconds(50));
    timer_.async_wait([self = shared_from_this()](const error_code& error) {
      if (!error && self->owner_ != nullptr) self->ComputeUnlessHeld();
    });
  }

  // Ends the handshake if the client disconnects while it waits for a worker. Without this check, a
  // burst of thousands would keep the workers busy with clients that have left, and the remaining
  // clients would time out too. A client sends nothing between its first message and the reply, so
  // a readable socket normally means EOF.
  void WatchForEnd() {
    socket_.async_wait(tcp::socket::wait_read, [self = shared_from_this()](error_code error) {
      if (self->owner_ == nullptr || self->is_waiting_) return;
      char next = 0;
      if (!error) {
        self->socket_.receive(asio::buffer(&next, 1), tcp::socket::message_peek, error);
      }
      if (!error || error == asio::error::would_block || error == asio::error::try_again) return;
      self->End(absl::UnavailableError("closed the connection before it was answered"));
    });
  }

  void Compute() {
    EndWaiting();
    if (address_.empty()) address_ = RemoteAddressOf(socket_);
    rank_ = {is_begun() || rules_.wants_node, id_};
    owner_->workers_.Add(rank_, [self = shared_from_this(), codec = std::move(codec_),
                                 bytes = std::exchange(received_, {})]() mutable {
      Step step{std::move(codec)};
      self->Advance(bytes, &step);
      // Move `self` into the handler, so that the last reference is released on the loop.
      const asio::any_io_executor loop = self->loop_;
      asio::post(loop, [attempt = std::move(self), done = std::move(step)]() mutable {
        attempt->OnComputed(std::move(done));
      });
    });
  }

  // Runs on a worker.
  void Advance(const std::string& bytes, Step* step) const {
    const auto compute = [&] {
      if (step->codec == nullptr) {
        step->codec = is_client_ ? tls::TlsCodec::Connect(context_, rules_)
                                 : tls::TlsCodec::Accept(context_, rules_);
      }
      step->status = step->codec->Feed(bytes, &step->plaintext);
      step->output = step->codec->TakeOutput();
    };
    if (!TryForConnection(compute)) step->status = InternalFailure();
  }

  void OnComputed(Step step) {
    if (owner_ == nullptr) return;
    BeginWaiting();
    codec_ = std::move(step.codec);
    early_ += step.plaintext;
    if (step.output.empty()) {
      Continue(step.status);
      return;
    }
    output_ = std::move(step.output);
    asio::async_write(socket_, asio::buffer(output_),
                      [self = shared_from_this(), status = std::move(step.status)](
                          const error_code& error, size_t) {
                        if (self->owner_ == nullptr) return;
                        const bool is_lost = error && status.ok();
                        self->Continue(is_lost ? absl::UnavailableError(error.message()) : status);
                      });
  }

  void Continue(const absl::Status& status) {
    if (!status.ok()) return End(status);
    if (!codec_->is_established()) return WaitReadable();
    absl::Status now;  // The files may have been reloaded during the handshake.
    if (!TryForConnection([&] { now = codec_->Reverify(*owner_->identity_->context()); })) {
      now = InternalFailure();
    }
    if (!now.ok()) return End(std::move(now));
    End(SecuredSocket{std::move(socket_), std::move(codec_), std::move(early_)});
  }

  // -- constant; workers may read these --
  const std::shared_ptr<tls::TlsContext> context_;
  const tls::TlsRules rules_;
  const bool is_client_;

  // -- loop only --
  const uint64_t id_;
  Handshakes* owner_;  // null after the handshake has ended
  tcp::socket socket_;
  const asio::any_io_executor loop_ = socket_.get_executor();
  asio::steady_timer timer_;
  std::chrono::steady_clock::duration timeout_;  // the remaining time to wait for the peer
  OnDone on_done_;
  RankedWorkers::Rank rank_;              // of the latest step
  bool is_waiting_ = false;               // waiting for the peer, and not for a worker
  std::string address_;                   // the peer's address, for log messages
  std::unique_ptr<tls::TlsCodec> codec_;  // null before the first step and during a step
  std::string received_;                  // not yet passed to the codec
  std::string output_;                    // being sent
  std::string early_;
};

Handshakes::Handshakes(const TlsIdentity* identity, const HandshakeLimits& limits,
                       std::shared_ptr<size_t> open_sockets, TlsIdentity::OnNote on_note)
    : identity_(identity),
      limits_(limits),
      open_sockets_(std::move(open_sockets)),
      on_note_(std::move(on_note)),
      workers_(limits.threads) {}

Handshakes::~Handshakes() {
  CloseAll();
}

void Handshakes::Accept(tcp::socket socket, tls::TlsRules rules,
                        std::function<void(SecuredSocket)> on_admitted) {
  Begin(std::move(socket), std::move(rules), false,
        [on_admitted = std::move(on_admitted)](absl::StatusOr<SecuredSocket> result) {
          if (result.ok()) on_admitted(*std::move(result));
        });
}

uint64_t Handshakes::Connect(tcp::socket socket, tls::TlsRules rules, OnDone on_done) {
  return Begin(std::move(socket), std::move(rules), true, std::move(on_done));
}

void Handshakes::Cancel(uint64_t id) {
  if (const auto found = attempts_.find(id); found != attempts_.end()) found->second->Abandon();
}

uint64_t Handshakes::Begin(tcp::socket socket, tls::TlsRules rules, bool is_client,
                           OnDone on_done) {
  // Established connections and handshakes share `under_way_max` slots. If the handshakes fill the
  // slots that are left, one is evicted. The exception is when established connections use all
  // slots: no new client can be served then, so eviction starts only at `under_way_max` handshakes.
  // That lets each client finish its handshake and learn why it is refused.
  const size_t served = *open_sockets_ - attempts_.size();
  const size_t places = limits_.under_way_max - (served < limits_.under_way_max ? served : 0);
  while (attempts_.size() >= places && MakeRoom()) {
  }
  if (attempts_.size() >= limits_.under_way_max) {
    Refuse(std::move(socket), std::move(on_done));
    return 0;
  }
  const uint64_t id = ++last_id_;
  const auto attempt = std::make_shared<Attempt>(this, id, std::move(socket), std::move(rules),
                                                 is_client, std::move(on_done));
  attempts_.emplace(id, attempt);
  attempt->Start();
  return id;
}

bool Handshakes::MakeRoom() {
  // Handshakes that are queued for a worker or running on one are skipped, because they are not
  // waiting for their peer.
  const auto oldest = std::find_if(attempts_.begin(), attempts_.end(),
                                   [](const auto& entry) { return entry.second->can_go(); });
  if (oldest == attempts_.end()) return false;
  const std::shared_ptr<Attempt> attempt = oldest->second;
  attempt->End(TooMany());
  return true;
}

void Handshakes::Refuse(tcp::socket socket, OnDone on_done) {
  error_code ignored;
  socket.close(ignored);
  asio::post(socket.get_executor(),
             [on_done = std::move(on_done), is_open = std::weak_ptr<bool>(is_open_)] {
               if (!is_open.expired()) on_done(TooMany());
             });
}

void Handshakes::CloseAll() {
  is_open_ = nullptr;
  while (!attempts_.empty()) Cancel(attempts_.begin()->first);
}

void Handshakes::Count(const absl::StatusOr<SecuredSocket>& result) {
  ++(result.ok() ? counts_.completed : counts_.failed);
  if (result.ok() && result->codec->is_resumed()) ++counts_.resumed;
}

void Handshakes::NoteFailure(const std::string& address, const absl::Status& status) {
  const auto now = std::chrono::steady_clock::now();
  if (now < silent_until_) {
    ++untold_failures_;
    return;
  }
  silent_until_ = now + kNotePause;
  const uint64_t untold = std::exchange(untold_failures_, 0);
  on_note_({true,
            absl::StrCat("TLS handshake with ", address, " failed: the peer ",
                         std::string(status.message()),
                         untold == 0 ? "" : absl::StrCat(" (and ", untold, " more)")),
            {{"peer", address}, {"reason", std::string(status.message())}}});
}

}  // namespace lockd::net

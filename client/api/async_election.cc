#include <lockd/async_election.h>

#include <boost/asio/append.hpp>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/experimental/parallel_group.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/system/system_error.hpp>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/api/campaign.h"
#include "client/net/boot_timer.h"

namespace lockd {
namespace {

namespace asio = boost::asio;

asio::awaitable<internal::WaitResult> AwaitElection(
    Client& client, const std::shared_ptr<internal::SessionSource>& source, const std::string& name,
    const ElectionOptions& options) {
  const auto start = [&](const std::shared_ptr<internal::ClientShared>& /*shared*/,
                         asio::cancellation_slot slot,
                         internal::Completion<internal::WaitResult> done) {
    internal::StartWait(source, {.claims = {{name}}, .value = options.value},
                        internal::CampaignTerms(), slot, std::move(done));
  };
  return client.Initiate<internal::WaitResult>(start, asio::use_awaitable);
}

asio::awaitable<void> RunTask(const LeaderTask& task, const DistributedLock& lead) {
  if (lead.held()) co_await task(lead);
}

bool IsCancellation(const std::exception_ptr& error) {
  try {
    if (error) std::rethrow_exception(error);
    return false;
  } catch (const boost::system::system_error& failure) {
    return failure.code() == asio::error::operation_aborted;
  } catch (...) {
    return false;
  }
}

absl::Status WhyTermEnded(const std::exception_ptr& error) {
  absl::Status lost = internal::LeadershipLost();
  try {
    if (error) std::rethrow_exception(error);
  } catch (const std::exception& failure) {
    return absl::AbortedError(
        absl::StrCat(lost.message(), ", and the task failed: ", failure.what()));
  } catch (...) {
    return absl::AbortedError(absl::StrCat(lost.message(), ", and the task failed"));
  }
  return lost;
}

// Runs the task until it ends, and cancels it at a loss. Returns its exception.
asio::awaitable<std::exception_ptr> RunTerm(const LeaderTask& task, const DistributedLock& lead) {
  const asio::any_io_executor executor = co_await asio::this_coro::executor;
  auto group = asio::experimental::make_parallel_group(
      asio::co_spawn(executor, RunTask(task, lead), asio::deferred),
      lead.WaitForLoss(asio::bind_executor(executor, asio::deferred)));
  const auto ended =
      co_await group.async_wait(asio::experimental::wait_for_one(), asio::use_awaitable);
  co_return std::get<std::exception_ptr>(ended);
}

asio::awaitable<absl::Status> RunCampaigns(Client& client, const std::string& name,
                                           const ElectionOptions& options, const LeaderTask& task,
                                           const std::stop_token& closed) {
  co_await asio::this_coro::throw_if_cancelled(false);
  const asio::cancellation_state state = co_await asio::this_coro::cancellation_state;
  const auto is_cancelled = [&] {
    return state.cancelled() != asio::cancellation_type::none || closed.stop_requested();
  };
  client::BootTimer pause(co_await asio::this_coro::executor);
  const auto source = internal::SourceFor(client, options.session);
  while (!is_cancelled()) {
    internal::WaitResult campaign = co_await AwaitElection(client, source, name, options);
    if (campaign.is_final && !closed.stop_requested()) co_return internal::FinalError(campaign);
    DistributedLock& lead = campaign.acquired.lock;
    std::exception_ptr error;
    if (lead.held() && !is_cancelled()) error = co_await RunTerm(task, lead);
    const bool has_resigned = lead.held();
    if ((!has_resigned || is_cancelled()) && IsCancellation(error)) error = nullptr;
    const ReleaseStatus released = co_await lead.Release(asio::use_awaitable);
    internal::WarnIfUnconfirmed(*source->shared(), name, released);
    if (has_resigned || is_cancelled()) {
      if (error) std::rethrow_exception(error);
      break;
    }
    if (options.on_retry) {
      options.on_retry(campaign.acquired.granted() ? WhyTermEnded(error) : campaign.ToStatus());
    }
    if (is_cancelled()) break;
    pause.expires_after(client::Saturated(options.retry_pause));
    co_await pause.async_wait(asio::as_tuple(asio::use_awaitable));
  }
  co_return absl::OkStatus();
}

// Asio's cancellation is not thread-safe, so the loss must reach the task on its own strand. This
// forwards the caller's cancellation by itself, because the signal of co_spawn may be gone by the
// time that it reaches the strand.
asio::awaitable<absl::Status> RunOnStrand(const asio::any_io_executor& executor,
                                          asio::awaitable<absl::Status> coroutine,
                                          const std::stop_token& closed) {
  const auto start = [](auto handler, const auto& strand, asio::awaitable<absl::Status> run,
                        std::stop_token token) {
    const auto cancel = std::make_shared<asio::cancellation_signal>();
    const auto forward = [strand, cancel](asio::cancellation_type type) {
      asio::post(strand, [cancel, type] { cancel->emit(type); });
    };
    if (auto slot = asio::get_associated_cancellation_slot(handler); slot.is_connected())
      slot.assign(forward);
    const auto on_close =
        std::make_shared<std::optional<std::stop_callback<std::function<void()>>>>();
    auto on_end = [cancel, on_close, done = std::move(handler)](std::exception_ptr error,
                                                                absl::Status status) mutable {
      asio::post(asio::append(std::move(done), std::move(error), std::move(status)));
    };
    asio::co_spawn(strand, std::move(run),
                   asio::bind_cancellation_slot(cancel->slot(), std::move(on_end)));
    // Only now, because the signal must not be emitted while co_spawn connects to it.
    on_close->emplace(std::move(token), [forward] { forward(asio::cancellation_type::terminal); });
  };
  return asio::async_initiate<const asio::use_awaitable_t<>&,
                              void(std::exception_ptr, absl::Status)>(
      start, asio::use_awaitable, asio::make_strand(executor), std::move(coroutine), closed);
}

}  // namespace

asio::awaitable<absl::Status> RunElection(Client& client, std::string name, ElectionOptions options,
                                          LeaderTask task) {
  const asio::any_io_executor executor = co_await asio::this_coro::executor;
  const std::stop_token closed = internal::Internals::SharedOf(client)->closed.get_token();
  co_return co_await RunOnStrand(executor, RunCampaigns(client, name, options, task, closed),
                                 closed);
}

}  // namespace lockd

// UntilCancelled wraps the completion of an operation that cannot be undone. On cancellation, the
// caller receives `cancelled` and the operation continues.
//
// Threading: any. The returned completion must be called on the loop.
#ifndef LOCKD_CLIENT_DRIVER_UNTIL_CANCELLED_H_
#define LOCKD_CLIENT_DRIVER_UNTIL_CANCELLED_H_

#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/post.hpp>
#include <memory>
#include <utility>

#include <lockd/detail/completion.h>
#include "client/net/loop.h"

namespace lockd::internal {

template <typename Result>
Completion<Result> UntilCancelled(boost::asio::cancellation_slot slot, const client::Loop& loop,
                                  Result cancelled, Completion<Result> done) {
  if (!slot.is_connected()) return done;
  struct Waiting {
    client::Strand strand;
    Completion<Result> done;
    void Complete(Result result) {
      if (done) std::exchange(done, nullptr)(std::move(result));
    }
  };
  const auto waiting = std::make_shared<Waiting>(Waiting{loop.strand, std::move(done)});
  // The slot gets only a weak pointer, because the handler in `waiting` may own the slot, and
  // because the slot may outlive the io_context.
  slot.assign([weak = std::weak_ptr(waiting),
               cancelled = std::move(cancelled)](boost::asio::cancellation_type) {
    const std::shared_ptr<Waiting> still = weak.lock();
    if (still != nullptr)
      boost::asio::post(still->strand, [still, cancelled] { still->Complete(cancelled); });
  });
  return [waiting](Result result) { waiting->Complete(std::move(result)); };
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_UNTIL_CANCELLED_H_

// The state of a Client, and the way in which it starts its calls.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_CLIENT_BASE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_CLIENT_BASE_H_

#include <memory>
#include <utility>

#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>

namespace lockd::internal {

class ClientBase {
 public:
  // Starts an asynchronous operation. Calls
  // start(std::shared_ptr<ClientShared>, args..., slot, Completion<Result>).
  template <typename Result, typename Start, typename CompletionToken, typename... Args>
  auto Initiate(Start start, CompletionToken&& token, Args... args) {
    return internal::Initiate<Result>(context_, start, std::forward<CompletionToken>(token),
                                      shared(), std::move(args)...);
  }
  // Initiate for the reads and the admin calls.
  template <typename Call, typename Result, typename CompletionToken, typename... Args>
  auto InitiateCall(CompletionToken&& token, Args... args) {
    return Initiate<Result>(&CallStarter<Call, Result, Args...>::Start,
                            std::forward<CompletionToken>(token), std::move(args)...);
  }

 protected:
  // Aborts the process if the client was moved from.
  [[nodiscard]] const std::shared_ptr<ClientShared>& shared() const;

  CompletionContext context_;
  std::shared_ptr<ClientShared> shared_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_CLIENT_BASE_H_

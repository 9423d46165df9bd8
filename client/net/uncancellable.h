// While an Uncancellable exists, pthread_cancel has no effect on its thread. A cancellation unwinds
// the stack, which aborts the process inside a destructor.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_UNCANCELLABLE_H_
#define LOCKD_CLIENT_NET_UNCANCELLABLE_H_

#include <pthread.h>

namespace lockd::client {

class Uncancellable {
 public:
  Uncancellable() { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  ~Uncancellable() { pthread_setcancelstate(before_, &before_); }
  Uncancellable(const Uncancellable&) = delete;
  Uncancellable& operator=(const Uncancellable&) = delete;

 private:
  int before_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_UNCANCELLABLE_H_

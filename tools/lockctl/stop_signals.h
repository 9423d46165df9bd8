// StopSignals stops the io_context on SIGINT or SIGTERM. It ends commands such as `watch` and
// `top`.
//
// Threading: that of the io_context.
#ifndef LOCKD_TOOLS_LOCKCTL_STOP_SIGNALS_H_
#define LOCKD_TOOLS_LOCKCTL_STOP_SIGNALS_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

namespace lockd::lockctl {

class StopSignals {
 public:
  explicit StopSignals(boost::asio::io_context& context);

 private:
  boost::asio::signal_set signals_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_STOP_SIGNALS_H_

#include "tools/lockctl/lock/job_control.h"

#include <chrono>
#include <csignal>
#include <utility>

namespace lockd::lockctl {

int JobControl::TerminalForCommand() const {
  return job_.has_value() ? job_->TerminalForCommand() : -1;
}

bool JobControl::OnSignal(int signal) {
  if (!job_.has_value()) return false;
  if (signal == SIGCONT) {
    job_->OnContinued(command_group_);
    is_suspended_ = false;
    return true;
  }
  if (signal != SIGTSTP && signal != SIGTTIN) return false;
  if (job_->OnStopSignal(command_group_, signal)) {
    ContinueAgainSoon();
  } else {
    is_suspended_ = command_group_ == 0;
  }
  return true;
}

void JobControl::OnCommandStopped(int signal) {
  if (job_.has_value() && job_->OnCommandStopped(command_group_, signal)) ContinueAgainSoon();
}

void JobControl::BeforeFreeze() {
  will_continue_again_ = false;
  if (job_.has_value()) job_->TakeTerminalFrom(command_group_);
}

void JobControl::BeforeThaw() {
  if (job_.has_value()) job_->ReturnTerminalTo(command_group_);
}

bool JobControl::OnCommandEnded() {
  const pid_t group = std::exchange(command_group_, 0);
  return job_.has_value() && job_->OnCommandEnded(group);
}

void JobControl::ContinueAgainSoon() {
  will_continue_again_ = true;
  continue_timer_.expires_after(std::chrono::milliseconds(100));
  continue_timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error && will_continue_again_) job_->ContinueAgain(command_group_);
  });
}

}  // namespace lockd::lockctl

// Interrupt decides whether lockctl should die from SIGINT (Ctrl-C) or SIGQUIT (Ctrl-\) instead of
// exiting with 128+N. A shell aborts its loop or script only if it has received the signal too, and
// its child has died from that signal.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_INTERRUPT_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_INTERRUPT_H_

#include <csignal>

namespace lockd::lockctl {

class Interrupt {
 public:
  // Records a signal that lockctl has received. If it is SIGINT or SIGQUIT and no command is
  // running, it becomes the signal that lockctl should die from.
  void OnSignal(int signal, bool has_command) {
    got_int_ = got_int_ || signal == SIGINT;
    got_quit_ = got_quit_ || signal == SIGQUIT;
    if (!has_command && HasGot(signal)) signal_ = signal;
  }
  // Records the end of the command. `killed_by` is the signal that killed it, or 0. `had_terminal`
  // is true if the command was in the terminal's foreground, where a signal from the keyboard
  // reaches the command but not lockctl or the shell.
  void OnCommandEnded(int killed_by, bool had_terminal) {
    const bool is_from_key = had_terminal && (killed_by == SIGINT || killed_by == SIGQUIT);
    if (!HasGot(killed_by) && !is_from_key) return;
    signal_ = killed_by;
    others_missed_it_ = !HasGot(killed_by);
  }

  // Returns the signal that lockctl should die from, or 0.
  [[nodiscard]] int signal() const { return signal_; }
  // Returns true if the shell has not received the signal, so that lockctl has to send it.
  [[nodiscard]] bool others_missed_it() const { return others_missed_it_; }

 private:
  [[nodiscard]] bool HasGot(int signal) const {
    return (signal == SIGINT && got_int_) || (signal == SIGQUIT && got_quit_);
  }

  bool got_int_ = false;
  bool got_quit_ = false;
  int signal_ = 0;
  bool others_missed_it_ = false;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_INTERRUPT_H_

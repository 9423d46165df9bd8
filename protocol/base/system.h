// The system calls that are not in POSIX, or that behave differently between systems. Other files
// use only what Linux, the BSDs and macOS have in common, so a port starts here. The rule
// `system_calls` of tools/dev/tidy.py enforces that.
//
// The only implementation is for Linux, with glibc or musl. A function that returns a descriptor
// returns -1 on failure, and one that returns bool returns false; both set errno. Every new
// descriptor is closed on exec from the moment it exists.
//
// Threading: any. The functions for descriptors, and those from SetProcessName to Execute, are safe
// between fork and exec.
#ifndef LOCKD_PROTOCOL_BASE_SYSTEM_H_
#define LOCKD_PROTOCOL_BASE_SYSTEM_H_

#include <semaphore.h>
#include <sys/types.h>

#include <array>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace lockd::sys {

// ---- Clocks and randomness

// Counts the time during which the machine is suspended. NTP may slew it.
[[nodiscard]] int64_t BootNs();
// Stops during a suspend. NTP may slew it.
[[nodiscard]] int64_t MonotonicNs();
// Stops during a suspend. NTP never slews it.
[[nodiscard]] int64_t RawNs();

// Returns a non-blocking timer on the clock of BootNs. After it expires, 8 bytes can be read.
[[nodiscard]] int OpenBootTimer();
// Zero disarms the timer.
[[nodiscard]] bool SetBootTimer(int timer, int64_t after_ns);

// Returns bytes that are suitable for secrets. `count` is at most 256.
[[nodiscard]] std::string RandomBytes(size_t count);
[[nodiscard]] uint64_t RandomNumber();

// ---- Descriptors

[[nodiscard]] int OpenTcpSocket(int family);
[[nodiscard]] bool OpenPipe(int ends[2]);
[[nodiscard]] bool OpenNonBlockingPipe(int ends[2]);
// Returns a descriptor that refers to no file, and so works in an empty root directory.
[[nodiscard]] int OpenPlaceholder();
// Makes `target` refer to the same file as `source`, atomically.
bool ReplaceDescriptor(int target, int source);
// Closes `first` and all higher descriptors.
void CloseDescriptorsFrom(int first);

// ---- Sockets. Errors are ignored: a socket works without these, and finds a dead peer later.

// Enables TCP keepalive. Without `count`, the system decides after how many probes to give up.
void ProbeIdleSocket(int socket, int idle_s, int interval_s, std::optional<int> count = {});
// Fails the connection if data or a probe stays unacknowledged for this long.
void LimitUnacknowledgedTime(int socket, int limit_ms);
// Lets a listener accept a connection only when it has sent data, or has been silent for this long.
void DeferAccept(int listener, int silence_s);
// Returns how long ago the system has received the last data of a TCP socket, or 0 if it is unknown.
[[nodiscard]] int64_t InputAgeMs(int socket);
// The same for the last segment, even one without data, such as a FIN.
[[nodiscard]] int64_t SegmentAgeMs(int socket);

// ---- Sets of descriptors. A set is itself readable while one of its descriptors is ready.

inline constexpr unsigned kPollRead = 1;
inline constexpr unsigned kPollWrite = 2;
struct ReadyDescriptor {
  int descriptor;
  unsigned events;  // both, if the descriptor has failed or hung up
};
using ReadyDescriptors = std::array<ReadyDescriptor, 128>;

[[nodiscard]] int OpenPollSet();
// Changes the events that the set reports for `descriptor`. Zero means that it is not in the set.
bool ChangePollSet(int set, int descriptor, unsigned old_events, unsigned new_events);
// Returns how many ready descriptors it has stored, without waiting. A descriptor is reported
// for as long as it is ready. If more are ready than fit, they take turns.
[[nodiscard]] size_t PollReady(int set, ReadyDescriptors* ready);

// ---- Waking other threads

// std::counting_semaphore of GCC 12 calls sched_yield several times before it blocks.
class Semaphore {
 public:
  Semaphore() { sem_init(&semaphore_, 0, 0); }
  ~Semaphore() { sem_destroy(&semaphore_); }
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  // Also returns after a signal handler has run.
  void Wait() { sem_wait(&semaphore_); }
  // Waits for at most this long on the wall clock. Signals do not end the wait.
  void WaitAtMost(int seconds);
  void Post() { sem_post(&semaphore_); }

 private:
  sem_t semaphore_{};
};

// ---- Files

// Returns true when the data and the size of the file are on the device.
[[nodiscard]] bool SyncData(int file);
// Advises the kernel to drop the file's clean pages.
void DropCachedPages(int file);
// Makes writes bypass the page cache, or use it again. Some file systems refuse.
[[nodiscard]] bool SetDirectIo(int file, bool is_direct);

// ---- This process

// Returns 0 if the size is unknown.
[[nodiscard]] uint64_t ResidentBytes();
// Returns the path of the running executable, or an empty string if it is unknown.
[[nodiscard]] std::string OwnProgram();
// Sets the name that `ps` shows, of at most 15 bytes.
void SetProcessName(const char* name);
void DisableCoreDump();
// Requests SIGKILL when the parent dies. The caller must then check that it has not died already.
void DieWithParent();
// The same with another signal.
void SignalAtParentDeath(int signal);
// Makes this process the parent of its descendants whose own parent dies.
void AdoptOrphans();
// Searches PATH for `argv[0]` and executes it. Returns only on failure.
void Execute(char* const* argv, char* const* environment);

#ifdef __aarch64__
// Returns true if the processor has the CRC instructions, which are optional in ARMv8.0.
[[nodiscard]] bool HasArmCrcInstructions();
#endif

// ---- Signals and other processes

// Returns a non-blocking descriptor that is readable while one of these blocked signals is pending.
[[nodiscard]] int OpenSignalQueue(const sigset_t& signals);
// Returns a name such as "TERM", or "signal 40" for a signal without a portable name.
[[nodiscard]] std::string SignalName(int signal);

struct ProcessEntry {
  pid_t pid = 0;
  pid_t parent = 0;
  pid_t group = 0;
  std::string name;
  bool is_zombie = false;        // All its threads have exited, and its parent has not reaped it.
  uint64_t ignored_signals = 0;  // Signal N is bit N-1.
};
// Lists `root` and its descendants, and maybe other processes. The system may hide some or all.
[[nodiscard]] std::vector<ProcessEntry> VisibleProcesses(pid_t root);

// In ascending order. A kHeld thread waits for its tracer, or for its child after vfork. A kBlocked
// one is in another uninterruptible system call, which may still be doing its work.
enum class Activity : uint8_t { kGone, kStopped, kHeld, kBlocked, kRunnable, kSleeping };
// Returns the activity of the process's most active thread.
[[nodiscard]] Activity ActivityOf(pid_t pid);
// Returns a number that grows whenever the process reaps a child, or 0 if it is unknown.
[[nodiscard]] uint64_t ReapingCounterOf(pid_t pid);
// Returns true if the process is known to have the master side of a pseudo-terminal open.
[[nodiscard]] bool HasTerminalMaster(pid_t pid);

}  // namespace lockd::sys

#endif  // LOCKD_PROTOCOL_BASE_SYSTEM_H_

// Tells the clients and mutexes that the process is exiting. exit() destroys static objects while
// other threads still run, so their destructors must leave alone what those threads use.
//
// The standard has no query for this, but it orders two events before the destructor of a static
// object: the destruction of the exiting thread's thread_local objects, which reveals an exit of
// the main thread, and any atexit handler that was registered after the object was constructed,
// which reveals an exit of any thread.
//
// Threading: any.
#ifndef LOCKD_CLIENT_API_PROCESS_EXIT_H_
#define LOCKD_CLIENT_API_PROCESS_EXIT_H_

#include <stop_token>

namespace lockd::internal {

// Registers such a handler. A handler from an object's constructor runs after its destructor, so
// call this when the object is first used. Handlers cannot be removed, so only the first 1,000 calls have an effect.
void WatchForExit();
// The same with a separate limit. It covers a static object whose constructor already uses its client.
void WatchForExitOncePerThread();
// Returns true if the calling thread is running exit(). ExitToken() has then been stopped.
[[nodiscard]] bool IsRunningExit();
// Returns a token that the exiting thread stops. A forked child has a token of its own.
[[nodiscard]] std::stop_token ExitToken();

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_PROCESS_EXIT_H_

// Makes the link fail if a file of the program and the library were compiled with versions or
// settings that give their shared types different layouts. Such a program would crash instead.
//
// For each setting, every file calls an empty function whose parameter type contains the setting's
// value. The library defines only the overload for its own value, so a mismatch is an undefined
// reference, and the function's name is the error message.
//
// Settings with which programs are known to work may differ: the compiler, -fno-exceptions, and
// Asio's macros for separate compilation, deprecated names, eventfd, timerfd, aligned allocation,
// small-block recycling and buffer debugging.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_SAME_BUILD_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_SAME_BUILD_H_

#include <boost/asio/io_context.hpp>
#include <boost/version.hpp>

#include "absl/base/config.h"

// The documented GOOGLE_PROTOBUF_VERSION comes with 7,000 lines of headers. Older releases repeat
// it in port_def.inc, and newer ones in a small header. A program that does not use the protobuf
// on its include path can define LOCKD_PROGRAM_HAS_NO_PROTOBUF.
#if __has_include(<google/protobuf/port_def.inc>) && !defined(LOCKD_PROGRAM_HAS_NO_PROTOBUF)
#include <google/protobuf/port_def.inc>
#if !defined(PROTOBUF_VERSION)
#include <google/protobuf/runtime_version.h>
#endif
namespace lockd::internal::build {
constexpr int kProtobufVersion = PROTOBUF_VERSION;
}  // namespace lockd::internal::build
#include <google/protobuf/port_undef.inc>
#else
namespace lockd::internal::build {
constexpr int kProtobufVersion = 0;
}  // namespace lockd::internal::build
#endif

namespace lockd::internal::build {

template <int>
struct Number;

using BoostVersion = Number<BOOST_VERSION>;

#if defined(ABSL_LTS_RELEASE_VERSION)
using AbseilVersion = Number<ABSL_LTS_RELEASE_VERSION>;
#else
using AbseilVersion = struct Head;
#endif

using ProtobufVersion = Number<kProtobufVersion / 1000>;  // The patch level may differ.

#if !defined(__GLIBCXX__)
using LibraryAbi = struct Other;
#elif !_GLIBCXX_USE_CXX11_ABI
using LibraryAbi = struct GlibcxxOldAbi;
#elif defined(_GLIBCXX_DEBUG)
using LibraryAbi = struct GlibcxxDebug;
#else
using LibraryAbi = struct Glibcxx;
#endif

#if defined(BOOST_ASIO_HAS_IO_URING_AS_DEFAULT)
using Backend = struct IoUring;
#elif defined(BOOST_ASIO_HAS_IO_URING)
using Backend = struct EpollAndIoUring;
#elif defined(BOOST_ASIO_HAS_EPOLL)
using Backend = struct Epoll;
#else
using Backend = struct Other;
#endif

#if defined(BOOST_ASIO_HAS_THREADS)
using ThreadSupport = struct On;
#else
using ThreadSupport = struct Off;
#endif

#if defined(BOOST_ASIO_CUSTOM_HANDLER_TRACKING)
using HandlerTracking = struct Custom;
#elif defined(BOOST_ASIO_ENABLE_HANDLER_TRACKING)
using HandlerTracking = struct On;
#else
using HandlerTracking = struct Off;
#endif

#if defined(BOOST_ASIO_USE_TS_EXECUTOR_AS_DEFAULT)
using DefaultExecutor = struct NetworkingTs;
#else
using DefaultExecutor = struct Standard;
#endif

#if defined(BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE)
using CacheSize = Number<BOOST_ASIO_RECYCLING_ALLOCATOR_CACHE_SIZE>;
#else
using CacheSize = struct Standard;
#endif

// Asio identifies services, and the executor in an any_io_executor, by typeid if it can.
#if defined(BOOST_ASIO_NO_TYPEID)
using Rtti = struct Off;
#else
using Rtti = struct On;
#endif

// Where Asio records which context and strand a thread is running.
#if defined(BOOST_ASIO_HAS_THREAD_KEYWORD_EXTENSION)
using ThreadLocals = struct Keyword;
#else
using ThreadLocals = struct Other;
#endif

// The scheduler's counter, and in newer versions the mutexes of strands and sockets.
#if defined(BOOST_ASIO_HAS_STD_ATOMIC_WAIT)
using Atomics = struct StandardWithWait;
#elif defined(BOOST_ASIO_HAS_STD_ATOMIC)
using Atomics = struct Standard;
#else
using Atomics = struct Other;
#endif

// NOLINTBEGIN(readability-identifier-naming): the names are messages.
void lockd_and_the_program_must_be_built_with_the_same_Boost_version(BoostVersion*);
void lockd_and_the_program_must_be_built_with_the_same_Abseil_version(AbseilVersion*);
void lockd_and_the_program_must_be_built_with_the_same_standard_library_ABI(LibraryAbi*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_backend(Backend*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_thread_support(ThreadSupport*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_handler_tracking(HandlerTracking*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_default_executor(DefaultExecutor*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_allocator_cache_size(CacheSize*);
void lockd_and_the_program_must_be_built_with_the_same_protobuf_version(ProtobufVersion*);
void lockd_and_the_program_must_be_built_with_the_same_RTTI_setting(Rtti*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_thread_local_storage(ThreadLocals*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_atomics(Atomics*);
void lockd_and_the_program_must_be_built_with_the_same_Asio_namespace(boost::asio::io_context*);
// NOLINTEND(readability-identifier-naming)

// Not inline, because the linker would then keep the calls of only one file.
[[maybe_unused]] static const bool kIsChecked = [] {
  lockd_and_the_program_must_be_built_with_the_same_Boost_version(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Abseil_version(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_standard_library_ABI(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_backend(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_thread_support(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_handler_tracking(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_default_executor(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_allocator_cache_size(nullptr);
  if constexpr (kProtobufVersion != 0) {
    lockd_and_the_program_must_be_built_with_the_same_protobuf_version(nullptr);
  }
  return true;
}();

// Checks the settings that matter only if Asio objects pass between the program and the library.
[[maybe_unused]] static inline void CheckAsynchronousUse() {
  lockd_and_the_program_must_be_built_with_the_same_Asio_thread_local_storage(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_atomics(nullptr);
  lockd_and_the_program_must_be_built_with_the_same_Asio_namespace(nullptr);
}

// Checks what matters only if both use the services of one execution context. A program with a
// BlockingClient may therefore use -fno-rtti.
[[maybe_unused]] static inline void CheckSharedContext() {
  lockd_and_the_program_must_be_built_with_the_same_RTTI_setting(nullptr);
}

}  // namespace lockd::internal::build

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_SAME_BUILD_H_

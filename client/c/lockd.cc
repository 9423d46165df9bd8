// The functions of the C API. Each finds the objects of its handles, converts its arguments, and
// calls CClient or CLock.
#include <lockd/lockd.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <stop_token>
#include <utility>

#include <lockd/boot_clock.h>
#include "absl/functional/function_ref.h"
#include "client/c/arguments.h"
#include "client/c/c_client.h"
#include "client/c/c_lock.h"
#include "client/c/handles.h"
#include "client/c/outcome.h"

namespace lockd::c {
namespace {

// The object behind a lockd_cancel.
struct CCancel {
  static constexpr HandleKind kKind = HandleKind::kCancel;
  std::stop_source source;
};

template <typename Object>
Outcome WithObject(const void* handle, HandleUse use, absl::FunctionRef<Outcome(Object&)> body) {
  std::shared_ptr<void> object;
  Outcome found = FindHandle(Object::kKind, handle, use, &object);
  return found.ok() ? body(*static_cast<Object*>(object.get())) : found;
}

// Runs a call of the C API whose first argument is a handle.
template <typename Object>
lockd_status CallOn(const char* function, const void* handle,
                    absl::FunctionRef<Outcome(Object&)> body, HandleUse use = HandleUse::kKeep) {
  return RunCall(function, [&] { return WithObject<Object>(handle, use, body); });
}

// Runs a call of the C API that returns a handle in `*result`.
template <typename Object, typename Handle>
lockd_status CallToCreate(const char* function, Handle** result,
                          absl::FunctionRef<Outcome(std::shared_ptr<Object>*)> create) {
  return RunCall(function, [&]() -> Outcome {
    if (result == nullptr) return {LOCKD_INVALID, "the pointer for the result is NULL"};
    *result = nullptr;
    std::shared_ptr<Object> object;
    Outcome created = create(&object);
    if (created.ok()) *result = static_cast<Handle*>(AddHandle(Object::kKind, std::move(object)));
    return created;
  });
}

// Returns a property of a lock, or `otherwise` if the handle is not valid.
template <typename Value, typename Get>
Value ReadLock(const char* function, const lockd_lock* handle, Value otherwise, const Get& get) {
  Value value = otherwise;
  CallOn<CLock>(function, handle, [&](CLock& object) {
    object.Read([&](const DistributedLock& lock) { value = get(lock); });
    return Outcome();
  });
  return value;
}

Outcome WithStopToken(const lockd_cancel* cancel,
                      absl::FunctionRef<Outcome(const std::stop_token&)> body) {
  if (cancel == nullptr) return body({});
  return WithObject<CCancel>(cancel, HandleUse::kKeep, [&](CCancel& object) {
    return object.source.stop_requested() ? Outcome{LOCKD_CANCELLED}
                                          : body(object.source.get_token());
  });
}

Outcome AcquireClaims(const lockd_client* client, const lockd_claim* claims, size_t count,
                      int64_t wait_ms, const lockd_acquire_options& options,
                      std::shared_ptr<CLock>* lock) {
  LockRequest request;
  if (Outcome read = ReadRequest(claims, count, wait_ms, options, &request); !read.ok()) {
    return read;
  }
  return WithObject<CClient>(client, HandleUse::kKeep, [&](CClient& object) {
    return WithStopToken(options.cancel, [&](const std::stop_token& stop) {
      return object.Acquire(request, stop, lock);
    });
  });
}

std::function<void()> BindCallback(lockd_callback callback, lockd_lock* lock, void* context) {
  if (callback == nullptr) return nullptr;
  return [=] { callback(lock, context); };
}

}  // namespace

// A function with C linkage is the same function in every namespace.
extern "C" {

const char* lockd_last_error() {
  return LastError();
}

const char* lockd_status_name(lockd_status status) {
  return NameOf(status);
}

const char* lockd_version() {
  return LOCKD_C_VERSION;
}

// ---- Cancelling

lockd_status lockd_cancel_new(lockd_cancel** cancel) {
  return CallToCreate<CCancel, lockd_cancel>(__func__, cancel,
                                             [](std::shared_ptr<CCancel>* object) {
                                               *object = std::make_shared<CCancel>();
                                               return Outcome();
                                             });
}

lockd_status lockd_cancel_request(lockd_cancel* cancel) {
  return CallOn<CCancel>(__func__, cancel, [](CCancel& object) {
    object.source.request_stop();
    return Outcome();
  });
}

lockd_status lockd_cancel_free(lockd_cancel* cancel) {
  if (cancel == nullptr) return LOCKD_OK;
  const auto nothing_else = [](CCancel&) { return Outcome(); };
  return CallOn<CCancel>(__func__, cancel, nothing_else, HandleUse::kFree);
}

// ---- Clients

lockd_status lockd_client_new(const lockd_client_options* options, lockd_client** client) {
  const auto create = [&](std::shared_ptr<CClient>* object) {
    ClientOptions client_options;
    Outcome read = ReadClientOptions(options, &client_options);
    if (!read.ok()) return read;
    *object = std::make_shared<CClient>(std::move(client_options));
    return (*object)->CheckOptions();
  };
  return CallToCreate<CClient, lockd_client>(__func__, client, create);
}

lockd_status lockd_client_connect(lockd_client* client, lockd_cancel* cancel) {
  return CallOn<CClient>(__func__, client, [&](CClient& object) {
    return WithStopToken(cancel, [&](const std::stop_token& stop) { return object.Connect(stop); });
  });
}

lockd_status lockd_client_close(lockd_client* client) {
  if (client == nullptr) return LOCKD_OK;
  const auto close = [](CClient& object) {
    object.Close();
    return Outcome();
  };
  return CallOn<CClient>(__func__, client, close, HandleUse::kFree);
}

// ---- Acquiring and releasing

lockd_status lockd_acquire(lockd_client* client, const char* name, int64_t wait_ms,
                           const lockd_acquire_options* options, lockd_lock** lock) {
  return CallToCreate<CLock, lockd_lock>(__func__, lock, [&](std::shared_ptr<CLock>* object) {
    lockd_acquire_options known;
    if (Outcome read = ReadAcquireOptions(options, &known); !read.ok()) return read;
    const lockd_claim claim = {name, known.mode, known.permits, known.of};
    return AcquireClaims(client, &claim, 1, wait_ms, known, object);
  });
}

lockd_status lockd_acquire_all(lockd_client* client, const lockd_claim* claims, size_t count,
                               int64_t wait_ms, const lockd_acquire_options* options,
                               lockd_lock** lock) {
  return CallToCreate<CLock, lockd_lock>(__func__, lock, [&](std::shared_ptr<CLock>* object) {
    lockd_acquire_options known;
    if (Outcome read = ReadAcquireOptions(options, &known); !read.ok()) return read;
    if (known.mode != 0 || known.permits != 0 || known.of != 0) {
      return Outcome{LOCKD_INVALID, "set mode, permits and of in the claims, not in the options"};
    }
    return AcquireClaims(client, claims, count, wait_ms, known, object);
  });
}

lockd_status lockd_convert(lockd_lock* lock, lockd_mode mode, int64_t wait_ms,
                           lockd_cancel* cancel) {
  return CallOn<CLock>(__func__, lock, [&](CLock& object) {
    LockMode new_mode{};
    if (Outcome read = ReadMode(mode, &new_mode); !read.ok()) return read;
    if (Outcome checked = CheckWait(wait_ms); !checked.ok()) return checked;
    return WithStopToken(cancel, [&](const std::stop_token& stop) {
      return object.Convert(new_mode, std::chrono::milliseconds(wait_ms), stop);
    });
  });
}

lockd_status lockd_hand_on(lockd_lock* lock) {
  return CallOn<CLock>(__func__, lock, [](CLock& object) {
    object.HandOn();
    return Outcome();
  });
}

lockd_status lockd_release(lockd_lock* lock) {
  const auto release = [](CLock& object) { return object.Release(); };
  return CallOn<CLock>(__func__, lock, release, HandleUse::kFree);
}

// ---- Checking

int lockd_held(const lockd_lock* lock) {
  return CallOn<CLock>(__func__, lock, [](CLock& object) { return object.Check(); }) == LOCKD_OK;
}

int64_t lockd_safe_ms(const lockd_lock* lock) {
  return ReadLock<int64_t>(__func__, lock, 0, [](const DistributedLock& hold) {
    const BootClock::time_point until = hold.safe_until();
    const auto left = std::chrono::floor<std::chrono::milliseconds>(until - BootClock::now());
    return std::max<int64_t>(left.count(), 0);
  });
}

uint64_t lockd_token(const lockd_lock* lock) {
  return ReadLock<uint64_t>(__func__, lock, 0,
                            [](const DistributedLock& hold) { return hold.token().value(); });
}

uint64_t lockd_fence_floor(const lockd_lock* lock) {
  return ReadLock<uint64_t>(__func__, lock, 0,
                            [](const DistributedLock& hold) { return hold.fence_floor().value(); });
}

lockd_end lockd_previous(const lockd_lock* lock) {
  return ReadLock<lockd_end>(__func__, lock, LOCKD_END_UNKNOWN, [](const DistributedLock& hold) {
    return static_cast<lockd_end>(hold.previous());
  });
}

// ---- Notifications

lockd_status lockd_on_loss(lockd_lock* lock, lockd_callback callback, void* context) {
  return CallOn<CLock>(__func__, lock, [&](CLock& object) {
    object.OnLoss(BindCallback(callback, lock, context));
    return Outcome();
  });
}

lockd_status lockd_on_jeopardy(lockd_lock* lock, lockd_callback callback, void* context) {
  return CallOn<CLock>(__func__, lock, [&](CLock& object) {
    object.OnJeopardy(BindCallback(callback, lock, context));
    return Outcome();
  });
}

lockd_status lockd_on_change(lockd_lock* lock, lockd_state_callback callback, void* context) {
  const auto report = [=](SessionState state) {
    const lockd_state held =
        state == SessionState::kHealthy ? LOCKD_STATE_HEALTHY : LOCKD_STATE_JEOPARDY;
    callback(lock, state == SessionState::kLost ? LOCKD_STATE_LOST : held, context);
  };
  return CallOn<CLock>(__func__, lock, [&](CLock& object) {
    object.OnChange(callback == nullptr ? StateCallback::Function() : report);
    return Outcome();
  });
}

}  // extern "C"

}  // namespace lockd::c

// Converts the arguments of the C API to those of the C++ API. These functions check only what the
// C++ API cannot: pointers, sizes, and values that the conversion would change.
//
// Threading: any.
#ifndef LOCKD_CLIENT_C_ARGUMENTS_H_
#define LOCKD_CLIENT_C_ARGUMENTS_H_

#include <cstddef>
#include <cstdint>

#include <lockd/lock_request.h>
#include <lockd/lockd.h>
#include <lockd/options.h>
#include "client/c/outcome.h"

namespace lockd::c {

Outcome ReadClientOptions(const lockd_client_options* given, ClientOptions* client);
// Copies the options of a program that may have been compiled for another version.
Outcome ReadAcquireOptions(const lockd_acquire_options* given, lockd_acquire_options* options);
// Ignores `mode`, `permits` and `of` in the options.
Outcome ReadRequest(const lockd_claim* claims, size_t count, int64_t wait_ms,
                    const lockd_acquire_options& options, LockRequest* request);
Outcome ReadMode(lockd_mode given, LockMode* mode);
Outcome CheckWait(int64_t wait_ms);

}  // namespace lockd::c

#endif  // LOCKD_CLIENT_C_ARGUMENTS_H_

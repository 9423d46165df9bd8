// LockMode and AreCompatible. The server uses them too, so they are defined in the header below.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_MODE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_MODE_H_

#include <lockd/base/lock_mode.h>

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_MODE_H_

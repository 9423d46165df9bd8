// Locks through lockd's HTTP API, for Node.js 18.17 or newer. This is the core of the npm package. As the single file
// lockd.mjs, it also works when copied alone. docs/javascript.md explains both.
export {call} from "./call.mjs";
export {stopwatch} from "./clock.mjs";
export {failure, refusePasswords, withoutPassword} from "./errors.mjs";
export {identify} from "./first_contact.mjs";
export {finish, guard, refuseGenerator, withLock} from "./guards.mjs";
export {hold} from "./lease.mjs";
export {send} from "./transport.mjs";

// Limits the TLS handshakes that the overlapping attempts of one call cost.
import {stopwatch} from "./clock.mjs";

/** @import {CallAttempt} from "./attempt.mjs" */

export class Handshakes {
  /** @type {{attempt: CallAttempt, age: () => number} | undefined} the last one that has completed */
  last;
  /** @type {Set<CallAttempt>} */
  #dialling = new Set();

  /** @type {(attempt: CallAttempt, socket: import("node:events").EventEmitter) => void} */
  monitor(attempt, socket) {
    this.#dialling.add(attempt);
    socket.once("secureConnect", () => {
      this.#dialling.delete(attempt);
      // After a silence, all dials would succeed together. Later ones continue, because their nodes may just be far away.
      if (!this.last) {
        for (const other of this.#dialling) other.controller.abort();
      }
      this.last = {attempt, age: stopwatch()};
    });
  }
}

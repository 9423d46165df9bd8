// The types that the modules share.

/** @typedef {(socket: import("node:net").Socket) => unknown} OnDial */
/** @typedef {{dispatcher?: unknown, endpoint?: string, onDial?: OnDial, onCopy?: () => unknown, isDirect?: boolean}} Extras */
/** @typedef {RequestInit & Extras & {headers: Headers, signal: AbortSignal}} Attempt */
/** @typedef {{addresses: import("node:dns").LookupAddress[], age: () => number, error?: unknown, pending?: Promise<unknown>}} Host */
/** @typedef {(url: string, init: Attempt, round: number, agent?: import("node:https").Agent) => Promise<Response>} Send */
/** @typedef {{last?: number, problem?: string, unanswered?: number, renewal_ms?: number, queues?: Map<string, Set<AbortController>>}} State */
/** @typedef {{endpoints: string[], ttl_ms: number, timeout_ms?: number, init?: RequestInit, send?: Send, skew_ms?: number} & State & Identity} Cluster */
/** @typedef {{id?: string, probe?: Promise<any[]>, triesOnce?: boolean, holds?: number, onFollow?: (id: string) => unknown} & Contact} Identity */
/** @typedef {{heard?: () => number, astray?: () => number}} Contact the time since the last reply, and since only other clusters reply */
/** @typedef {{wait_ms?: number, [member: string]: unknown}} LockRequest */
/** @typedef {{token: string, signal: AbortSignal, held: () => boolean}} Lock */
/** @typedef {Lock & {fenceFloor: string, previous: string, release: () => Promise<void>}} Hold */
/** @typedef {(cause: string) => void} Report */
/** @typedef {{onJeopardy?: () => void, onLost?: Report, onUnreleased?: Report, isUnused?: () => boolean}} Listeners */

/// <reference lib="esnext.disposable" />

/** Without `endpoints`, the client reads the `LOCKD_` variables for the options that are not set. */
export interface ClientOptions {
  /** The URLs of the nodes' API ports, or of a proxy. A string may have several, separated by commas. */
  endpoints?: string | readonly string[];
  /** How long a lock outlives a dead holder. The default is 10,000. */
  ttlMs?: number;
  /** How long a call waits for a reply, beyond `waitMs`. The default is 10,000, or `ttlMs` if that is less. */
  timeoutMs?: number;
  /** The name that other clients see. The default is HOST:PID. */
  owner?: string;
  /** A file with the CA certificates (PEM) that verify the nodes. The client reads its files again when they change. */
  caFile?: string;
  /** A file with the client's certificate (PEM). */
  certFile?: string;
  /** A file with the certificate's private key (PEM). The default is `certFile`. */
  keyFile?: string;
  /** Options of `tls.connect`, such as `{ca, cert, key}`, instead of the three files. */
  tls?: object;
  /** A file with an access token, instead of `accessToken`. */
  tokenFile?: string;
  /** An access token of the policy. It needs endpoints with https://. */
  accessToken?: string;
  /** An `Agent` of undici 6, 7 or 8, which makes the connections and has its own TLS settings. */
  dispatcher?: object;
  /** Sends all requests instead of `node:http`, with TLS settings of its own. It gets the `dispatcher`, if there is one. */
  fetch?: (url: string, init: any) => Promise<unknown>;
  /** Gets the warnings. The default is `console.warn`. */
  log?: (message: string) => void;
}

export interface Kind {
  mode?: "exclusive" | "shared" | "update" | "intent-shared" | "intent-exclusive" | "shared-intent-exclusive";
  /** Takes `permits` (default 1) from a semaphore of the size `of`. */
  permits?: number;
  of?: number;
}
export interface Claim extends Kind { name: string }
/** Several names are granted together. A claim without a kind of its own has that of the options. */
export type Names = string | readonly (string | Claim)[];

export interface HoldOptions {
  /** Cancels the wait. It does not end a hold. */
  signal?: AbortSignal;
  /** Text that other clients can read. */
  value?: string;
  maxHoldMs?: number;
  lockDelayMs?: number;
  /** Called when renewals fail, while there is still time to stop. */
  onJeopardy?: () => void;
}

export interface LockOptions extends HoldOptions, Kind {
  /** The default is Infinity. 0 only tries. */
  waitMs?: number;
  atLeastMs?: number;
}

/** Set either `everyMs`, or `period` and `keepMs`. */
export interface OnceOptions extends HoldOptions {
  /** The length of the periods, which are counted in UTC from the epoch. A call just before a period waits for its start. */
  everyMs?: number;
  /** A key of your own, such as the scheduled date. */
  period?: string;
  /** How long the cluster remembers that the period is done; by default three periods, and at most 31 days. */
  keepMs?: number;
  /** How long to wait for another run. The default is `keepMs`. */
  waitMs?: number;
}

export interface Lock extends AsyncDisposable {
  /** The fencing token, in decimal. Compare tokens as BigInt. */
  readonly token: string;
  readonly fenceFloor: string;
  /** How the previous hold ended, such as "released" or "expired". */
  readonly previous: string;
  /** Aborts when the lock is lost or released. */
  readonly signal: AbortSignal;
  held(): boolean;
  /**
   * Throws the code "lost" if the lock was lost before. Further calls do nothing. During an outage, it logs a warning and
   * returns after `timeoutMs`, or 10 s at most. The release then continues in the background.
   */
  release(): Promise<void>;
}

export interface Leader { owner: string, value: string, token: string }

export interface Holder {
  owner: string;
  value: string;
  token: string;
  mode: NonNullable<Kind["mode"]> | "permits";
  /** Both are 0 unless the mode is "permits". */
  permits: number;
  of: number;
  since: Date;
}

export interface LockInfo {
  name: string;
  /** A delayed lock has no holder, but is still blocked by an at-least or a lock-delay. */
  status: "free" | "held" | "delayed";
  /** Oldest first. */
  holders: Holder[];
  waiters: number;
  /** How the last writer's hold ended, as in `Lock.previous`. */
  previous: string;
}

export interface LockdError extends Error {
  code: "busy" | "lost" | "unavailable" | "invalid" | "deadlock" | "too_late" | "denied" | "unauthenticated" | "limit" | (string & {});
}

export class Client {
  constructor(options?: ClientOptions);
  /**
   * Runs `work` under the lock, and returns its result. Throws the code "lost" if the lock was lost meanwhile.
   * If the result is an array, the lock is kept until all promises in it have settled, and a rejection is thrown.
   * A generator would run without the lock, so returning one throws the code "invalid".
   */
  withLock<T>(names: Names, work: (lock: Lock) => T, options?: LockOptions): Promise<Awaited<T>>;
  /** Returns a handle, which belongs to no task. */
  lock(names: Names, options?: LockOptions): Promise<Lock>;
  /** Returns null if the lock is busy. */
  tryLock(names: Names, options?: LockOptions): Promise<Lock | null>;
  /** Runs `task` as the leader, and campaigns again after each lost term. `stop` also aborts with `options.signal`. */
  elect<T>(name: string, task: (lock: Lock, stop: AbortSignal) => T, options?: HoldOptions): Promise<Awaited<T>>;
  /** Returns the state of a lock. The read is linearizable. */
  get(name: string): Promise<LockInfo>;
  leader(name: string): Promise<Leader | null>;
  /** Runs `job`, unless a replica has done the period. Returns whether it ran here. */
  once(name: string, job: (lock: Lock, period: string) => unknown, options: OnceOptions): Promise<boolean>;
}

/** Runs `work` as a task that owns none of the surrounding locks, so that it can wait for them. */
export function detach<T>(work: () => T): T;

declare namespace lockd {
  export {Client, detach, ClientOptions, Kind, Claim, Names, HoldOptions, LockOptions, OnceOptions, Lock, Leader, Holder, LockInfo,
    LockdError};
}
export default lockd;

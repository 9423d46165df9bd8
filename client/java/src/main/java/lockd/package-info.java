/**
 * A client for lockd, a distributed lock service with fencing tokens. Start with {@link lockd.LockdClient}.
 *
 * <p>All public classes except the builder are thread-safe. No argument may be null unless its description allows it.
 */
package lockd;

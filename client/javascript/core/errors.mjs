// Builds errors, and keeps passwords out of their messages.

/** @type {(code: string, message: string, cause?: unknown) => Error} */
export const failure = (code, message, cause) => Object.assign(new Error(message, {cause}), {code});

/** @type {(problem?: string, cause?: unknown) => Error} */
export const outage = (problem, cause) => failure("unavailable", `no lockd node replied in time${problem ? `: ${problem}` : ""}`, cause);

/** @type {(result: Promise<unknown>) => Promise<boolean>} */
export const meetsOutage = (result) => result.then(() => false, (error) => error?.code === "unavailable");

/** @type {(endpoint: string) => string} Errors and warnings quote URLs. */
export const withoutPassword = (endpoint) => String(endpoint).replace(/^(https?:\/\/)[^/?#\\]*@/, "$1");

/** @type {(endpoints: string[]) => void} `fetch` cannot send a password in a URL. */
export function refusePasswords(endpoints) {
  const hasPassword = endpoints.some((url) => url.includes("@") && !(URL.canParse(url) && /^https?:\/\/[^/@]+\//.test(url)));
  if (hasPassword) throw failure("invalid", "an endpoint cannot contain a user name or password; use a certificate or an access token");
}

/** @type {(endpoint: string, error: any) => string} Names the endpoint once, although the message of a failed connect repeats it. */
export function describeFailure(endpoint, error) {
  const {message, code} = error.cause ?? error;
  const shown = withoutPassword(endpoint);
  const host = shown.split("/")[2];
  return `${shown}: ${String(message || code || error.message).replace(` ${host}`, "")}`;
}

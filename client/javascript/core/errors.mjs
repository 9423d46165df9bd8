// The errors of the client.

/** @type {(code: string, message: string, cause?: unknown) => Error} */
export const failure = (code, message, cause) => Object.assign(new Error(message, {cause}), {code});

/** @type {(problem?: string, cause?: unknown) => Error} */
export const outage = (problem, cause) => failure("unavailable", `no lockd node replied in time${problem ? `: ${problem}` : ""}`, cause);

/** @type {(endpoint: string) => string} Errors and warnings quote URLs. */
export const withoutPassword = (endpoint) => String(endpoint).replace(/^(https?:\/\/)[^/?#\\]*@/, "$1");

/** @type {(endpoints: string[]) => void} `fetch` cannot send a password in a URL. */
export function refusePasswords(endpoints) {
  const hasPassword = endpoints.some((url) => url.includes("@") && !(URL.canParse(url) && /^https?:\/\/[^/@]+\//.test(url)));
  if (hasPassword) throw failure("invalid", "an endpoint cannot contain a user name or password; use a certificate or an access token");
}

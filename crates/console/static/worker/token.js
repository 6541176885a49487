// Reads ID tokens without verifying them. The server verifies each token before it issues credentials.

const SESSION_NAME_LENGTH_MAX = 64;
/** `strongroom login` has the same order of preference. */
const NAME_CLAIMS = ["https://aws.amazon.com/role_session_name", "email", "preferred_username", "sub"];

/**
 * Returns no claims for a malformed token.
 * @param {string} token
 * @returns {Record<string, unknown>}
 */
export function claimsOf(token) {
  try {
    const bytes = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
    return { ...JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)))) };
  } catch {
    return {};
  }
}

/** @param {Record<string, unknown>} claims */
export function personOf(claims) {
  return String(NAME_CLAIMS.map((name) => claims[name]).find((value) => value && typeof value === "string") ?? "");
}

/**
 * Returns the RoleSessionName by which the audit log names the person.
 * @param {Record<string, unknown>} claims
 */
export function sessionName(claims) {
  return personOf(claims)
    .replace(/[^\w+=,.@-]/gu, "-")
    .slice(0, SESSION_NAME_LENGTH_MAX)
    .padEnd(2, "-");
}

/**
 * Returns the RoleSessionName for a pasted token. Policies may name sessions in this form.
 * @param {Record<string, unknown>} claims
 */
export function subjectName({ sub }) {
  if (typeof sub !== "string") return "console";
  return sub
    .replace(/[^\w+=,.@-]/g, "-")
    .slice(-SESSION_NAME_LENGTH_MAX)
    .padEnd(2, "-");
}

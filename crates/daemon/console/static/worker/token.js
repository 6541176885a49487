// Reads ID tokens without verifying them. The server verifies each token before it issues credentials.

const SESSION_NAME_LENGTH_MAX = 64;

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

// A failed call, and the classification of its cause.

import { kindOf } from "./operations.js";

export class ApiError extends Error {
  /** @param {ErrorDetails} details */
  constructor(details) {
    super(details.message);
    this.details = details;
  }
}

/**
 * Returns whether `error` is an API error whose code matches `pattern`.
 * @param {unknown} error
 * @param {RegExp} pattern
 */
export function hasCode(error, pattern) {
  return error instanceof ApiError && pattern.test(error.details.code);
}

/** @param {unknown} error */
export const isDenied = (error) => hasCode(error, /^AccessDenied/);

/** @param {unknown} error */
export const isNotFound = (error) => hasCode(error, /NotFound|^NoSuch/);

// These causes have no error code of their own, so they are recognized by their message.

/** The other denials are rules of a service, whose messages have their own remedies. @param {unknown} error */
export const isDeniedByPolicy = (error) =>
  hasMessage(
    error,
    /^AccessDenied/,
    / not authorized |^Access to KMS is not allowed|^You have no access to this prefix/,
  );

/** @param {unknown} error */
export const isSealed = (error) => hasMessage(error, /^ServiceUnavailable/, /sealed/);

/** @param {unknown} error */
export const isLockout = (error) => hasMessage(error, /^MalformedPolicy/, /update the key policy/);

/** @param {unknown} error */
export const isLastAdministrator = (error) => hasMessage(error, /^Conflict/, /lock out the last administrator/);

/** @param {unknown} error */
export const isWrongMfaCode = (error) => hasMessage(error, /^AccessDenied/, /invalid MFA one time pass code/);

/** @param {unknown} error */
export const isWrongMfaDevice = (error) => hasMessage(error, /^AccessDenied/, /MFA serial number/);

/** @param {unknown} error */
export const isSkewed = (error) =>
  hasCode(error, /^RequestTimeTooSkewed/) || hasMessage(error, /Signature/, /^Signature (expired|not yet current)/);

/**
 * Returns whether a change that failed with `error` might have taken effect.
 * @param {unknown} error
 */
export function isOutcomeUnknown(error) {
  if (!(error instanceof ApiError) || kindOf(error.details.operation) !== "change" || isSealed(error)) return false;
  return hasCode(error, /^(NetworkError|DuplicateRequest)/) || (error.details.status ?? 0) >= 500;
}

/**
 * Resolves to undefined if the resource does not exist. Other errors propagate.
 * @template T
 * @param {Promise<T>} response
 * @param {RegExp} absent Matches the error code for the missing resource.
 */
export function optional(response, absent) {
  return response.catch((error) => {
    if (hasCode(error, absent)) return undefined;
    throw error;
  });
}

/**
 * @param {unknown} error
 * @param {RegExp} code
 * @param {RegExp} message
 */
function hasMessage(error, code, message) {
  return error instanceof ApiError && code.test(error.details.code) && message.test(error.message);
}

/** The error of a call that has no valid session to sign it. */
export function notSent() {
  return new ApiError({ code: "ExpiredToken", message: "The request was not sent." });
}

// Assertions on decoded responses.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";

const WAIT_MS_MAX = 60_000;
const POLL_MS = 50;

/** Matches a date within an hour of now. */
export const recent = (value) => value instanceof Date && Math.abs(value - Date.now()) < 3_600_000;
/** Matches a later date. */
export const future = (value) => value instanceof Date && value > Date.now();
/** Matches bytes of this length. */
export const bytes = (length) => (value) => value instanceof Uint8Array && value.length === length;

/** Returns a policy document whose statements allow, unless they say otherwise. */
export const policy = (...statements) =>
  JSON.stringify({ Version: "2012-10-17", Statement: statements.map((rest) => ({ Effect: "Allow", ...rest })) });
/** Matches the same JSON as `text`. */
export const json = (text) => (value) => (assert.deepEqual(JSON.parse(value), JSON.parse(text)), true);

/**
 * Awaits a response, compares it with `expected` and returns it. Objects may have further members, but lists may not
 * have further items. Regular expressions and functions test a value.
 */
export async function check(response, expected) {
  const actual = await response;
  compare(actual, expected, "response");
  return actual;
}

/** Checks that a call fails with this error and HTTP status. */
export const refused = (response, name, httpStatusCode) =>
  assert.rejects(response, (error) => (compare(error, { name, $metadata: { httpStatusCode } }, "error"), true));

/** Repeats a call that succeeds until its response matches `expected`. */
export async function until(call, expected) {
  const deadline = Date.now() + WAIT_MS_MAX;
  for (;;) {
    const response = await call();
    try {
      return await check(response, expected);
    } catch (mismatch) {
      if (Date.now() > deadline) throw mismatch;
    }
    await setTimeout(POLL_MS);
  }
}

function compare(actual, expected, path) {
  const message = `${path} is ${JSON.stringify(actual)}`;
  if (typeof expected === "function") {
    assert.ok(actual !== undefined && expected(actual), `${message}, which fails ${expected}`);
  } else if (expected instanceof RegExp) {
    assert.ok(typeof actual === "string" && expected.test(actual), `${message}, unlike ${expected}`);
  } else if (expected instanceof Uint8Array) {
    assert.ok(actual instanceof Uint8Array && Buffer.compare(actual, expected) === 0, message);
  } else if (Array.isArray(expected) || expected?.constructor === Object) {
    assert.ok(actual instanceof Object, message);
    if (Array.isArray(expected)) assert.equal(actual.length, expected.length, message);
    for (const [name, value] of Object.entries(expected)) compare(actual[name], value, `${path}.${name}`);
  } else {
    assert.deepEqual(actual, expected, `${message}, not ${JSON.stringify(expected)}`);
  }
}

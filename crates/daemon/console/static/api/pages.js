// Paginated lists as generators of pages.

import { route } from "../app/router.js";
import { call } from "./client.js";

/** The response and request members that continue a list, if they are not NextToken. @type {Record<string, string[]>} */
const PAGE_TOKENS = {
  iam: ["Marker", "Marker"],
  kmip: ["NextMarker", "Marker"],
  kms: ["NextMarker", "Marker"],
  s3: ["ContinuationToken", "ContinuationToken"],
  strongroom: ["NextMarker", "Marker"],
};

/**
 * Yields the items of each page of a list. It requests a page only when the consumer asks for it.
 * @template {Operation} O
 * @template T
 * @param {O} operation
 * @param {object} input
 * @param {(response: Responses[O]) => T[] | undefined} items
 * @returns {AsyncGenerator<T[], T[]>} The last page is the return value, so the consumer learns of the end at once.
 */
export async function* pages(operation, input, items, region = route().region) {
  const [from, to] = PAGE_TOKENS[operation.split(":")[0]] ?? ["NextToken", "NextToken"];
  let token;
  for (;;) {
    /** @type {any} */
    const response = await call(operation, { ...input, [to]: token }, region);
    token = response[from];
    if (!token) return items(response) ?? [];
    yield items(response) ?? [];
  }
}

/**
 * Returns all items of a list, or stops at the first page that reaches `countMax`.
 * @template T
 * @param {AsyncGenerator<T[], T[]>} source
 */
export async function collect(source, countMax = Infinity) {
  /** @type {T[]} */
  const items = [];
  for (;;) {
    const { done, value } = await source.next();
    items.push(...value);
    if (done || items.length >= countMax) return items;
  }
}

/**
 * Transforms each page of a list.
 * @template T, U
 * @param {AsyncGenerator<T[], T[]>} source
 * @param {(items: T[]) => U[] | Promise<U[]>} transform
 * @returns {AsyncGenerator<U[], U[]>}
 */
export async function* mapPages(source, transform) {
  for (;;) {
    const { done, value } = await source.next();
    if (done) return transform(value);
    yield transform(value);
  }
}

/**
 * Yields all items so far after each page.
 * @template T
 * @param {AsyncGenerator<T[], T[]>} source
 */
export function accumulate(source) {
  /** @type {T[]} */
  let known = [];
  return mapPages(source, (items) => (known = known.concat(items)));
}

/**
 * Returns a function that iterates a list any number of times. It requests each page once, unless a request fails.
 * @template T
 * @param {() => AsyncGenerator<T[], T[]>} start
 * @returns {() => AsyncGenerator<T[], T[]>}
 */
export function cachePages(start) {
  /** @type {{ source: AsyncGenerator<T[], T[]>, results: Promise<IteratorResult<T[], T[]>>[] } | undefined} */
  let cache;
  /** @param {unknown} error @returns {never} */
  function forget(error) {
    cache = undefined;
    throw error;
  }
  return async function* () {
    const { source, results } = (cache ??= { source: start(), results: [] });
    for (let index = 0; ; index++) {
      const { done, value } = await (results[index] ??= source.next().catch(forget));
      if (done) return value;
      yield value;
    }
  };
}

/**
 * A list whose items are already known.
 * @template T
 * @param {T[]} items
 * @returns {AsyncGenerator<T[], T[]>}
 */
// eslint-disable-next-line require-yield -- The last page is the return value.
export async function* onePage(items) {
  return items;
}

/**
 * Yields the pages of `first`, then those of `second`.
 * @template T
 * @param {AsyncGenerator<T[], T[]>} first
 * @param {AsyncGenerator<T[], T[]>} second
 * @returns {AsyncGenerator<T[], T[]>}
 */
export async function* concatPages(first, second) {
  yield yield* first;
  return yield* second;
}

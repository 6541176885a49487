// Finds the keys for the key lists. KMS cannot search, so the console reads the aliases once and filters them.

import { call } from "../../api/client.js";
import { cachePages, collect, concatPages, mapPages, pages, splitPages } from "../../api/pages.js";
import { KEY_ID } from "../../app/links.js";
import { matches } from "../../ui/filters.js";
import { PAGE_SIZE } from "../../ui/table.js";
import { aliasPages, byAliasName, listAliases, shortAlias } from "./key.js";

/** @typedef {{ id: string, aliases: Promise<string[]>, key?: Key, error?: unknown }} KeyRow */
/** @typedef {AsyncGenerator<string[], string[]>} KeyIds */

const KEYS_PER_REQUEST = 1000;
const MANAGED_PREFIX = "alias/aws/";

/** Returns the sources of one key list. They share the aliases that have been read. */
export function keySearch() {
  const allAliases = cachePages(aliasPages());
  const keyPages = cachePages(
    pages("kms:ListKeys", { Limit: KEYS_PER_REQUEST }, (page) => page.Keys.map((key) => key.KeyId)),
  );
  /** The aliases of every key, once all have been read. @type {Map<string | undefined, Alias[]> | undefined} */
  let index;
  const customerKeys = cachePages(rows(all(), "CUSTOMER"));

  /** @param {(alias: Alias) => boolean} isWanted */
  const aliasTargets = (isWanted) =>
    mapPages(allAliases(), (aliases) => aliases.filter(isWanted).flatMap((alias) => alias.TargetKeyId ?? []));

  /** Keys that fit in one response are sorted by alias. More keys stay in the order of their IDs. @returns {KeyIds} */
  async function* all() {
    const first = await keyPages().next();
    if (!first.done) return yield* keyPages();
    index ??= await collect(allAliases()).then(
      (aliases) => Map.groupBy(aliases.sort(byAliasName), (alias) => alias.TargetKeyId),
      () => undefined,
    );
    /** @param {string} id */
    const order = (id) => index?.get(id)?.[0].AliasName ?? `id/${id}`;
    return first.value.toSorted((a, b) => order(a).localeCompare(order(b)));
  }

  /**
   * If the aliases take several requests to read, an exact match is shown first.
   * @param {string} text
   * @returns {KeyIds}
   */
  async function* byName(text) {
    if (KEY_ID.test(text) || text.startsWith("arn:")) return exact(text);
    const first = await allAliases()
      .next()
      .catch(() => undefined);
    if (!first?.done) yield exact(`alias/${shortAlias(text)}`);
    const found = aliasTargets(({ AliasName }) =>
      matches(text.startsWith("alias/") ? AliasName : shortAlias(AliasName), text),
    );
    if (!/^(mrk-)?[\da-f-]{4,}$/.test(text)) return yield* found;
    return yield* concatPages(
      found,
      mapPages(keyPages(), (ids) => ids.filter((id) => id.startsWith(text))),
    );
  }

  /**
   * @param {KeyIds} ids
   * @param {Key["KeyManager"]} manager
   */
  function rows(ids, manager) {
    const described = mapPages(splitPages(unique(ids), PAGE_SIZE + 1), (page) =>
      Promise.all(page.map((id) => describe(id, index))),
    );
    return mapPages(described, (page) => page.filter(({ key }) => (key?.KeyManager ?? manager) === manager));
  }

  return {
    /** @param {string} text */
    byName: (text) => rows(text ? byName(text) : all(), "CUSTOMER"),
    /** @param {string} text */
    byTag: (text) => rows(text ? tagged(text) : all(), "CUSTOMER"),
    /** Describes every key. A key that cannot be described might match, so it is listed. @param {string} text */
    byDescription: (text) =>
      mapPages(customerKeys(), (page) => page.filter(({ key }) => !key || matches(key.Description, text))),
    /** @param {string} text */
    managed: (text) =>
      rows(
        aliasTargets(({ AliasName }) => AliasName.startsWith(MANAGED_PREFIX) && matches(AliasName, text)),
        "AWS",
      ),
  };
}

/** A reference that names no readable key is not an error in a search. @param {string} KeyId */
function exact(KeyId) {
  return call("kms:DescribeKey", { KeyId }).then(
    ({ KeyMetadata }) => [KeyMetadata.KeyId],
    () => [],
  );
}

/** @param {string} text A tag key, or KEY=VALUE. */
function tagged(text) {
  const [Key, ...value] = text.split("=");
  const input = {
    ResourceTypeFilters: ["kms:key"],
    TagFilters: [{ Key, Values: value.length > 0 ? [value.join("=")] : undefined }],
  };
  return pages("tag:GetResources", input, (page) =>
    page.ResourceTagMappingList.map(({ ResourceARN }) => ResourceARN.split("/")[1]),
  );
}

/** @param {KeyIds} ids */
function unique(ids) {
  const seen = new Set();
  return mapPages(ids, (page) => page.filter((id) => !seen.has(id) && seen.add(id)));
}

/**
 * @param {string} id
 * @param {Map<string | undefined, Alias[]> | undefined} index
 * @returns {Promise<KeyRow>}
 */
async function describe(id, index) {
  const found = index ? Promise.resolve(index.get(id) ?? []) : listAliases(id);
  const aliases = found.then((list) => list.map((alias) => shortAlias(alias.AliasName)));
  const [described] = await Promise.allSettled([call("kms:DescribeKey", { KeyId: id }), aliases]);
  return described.status === "fulfilled"
    ? { id, aliases, key: described.value.KeyMetadata }
    : { id, aliases, error: described.reason };
}

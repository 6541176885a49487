// Finds the aliases of the keys that a page names. The key inventory answers for many keys in one call, and unlike
// ListAliases adds no event to the history of each.

import { localArn } from "../api/arn.js";
import { call } from "../api/client.js";
import { may, ownAccess } from "./own-access.js";

/** @typedef {{ id: string, region: string, resolve: (alias?: string) => void }} Question */

/** This many fit in the value of a filter. */
const IDS_PER_CALL = 50;

/** @type {Question[]} */
const unsent = [];

/**
 * Returns undefined if the key has no alias that the person may see, or the call fails.
 * @param {string} id
 * @param {string} region
 * @returns {Promise<string | undefined>}
 */
export async function aliasOf(id, region) {
  if (may("kms:ListKeys") && may("kms:ListAliases")) {
    return new Promise((resolve) => {
      if (unsent.push({ id, region, resolve }) === 1) setTimeout(sendQuestions);
    });
  }
  const arn = localArn("kms", `key/${id}`, region);
  return ownAccess().Permissions.find(({ Pattern, Name }) => Pattern === arn && Name.startsWith("alias/"))?.Name;
}

function sendQuestions() {
  for (const [region, all] of Map.groupBy(unsent.splice(0), (question) => question.region)) {
    while (all.length > 0) answer(all.splice(0, IDS_PER_CALL), region);
  }
}

/**
 * @param {Question[]} questions
 * @param {string} region
 */
async function answer(questions, region) {
  const Filters = [{ Name: "id", Value: [...new Set(questions.map(({ id }) => id))].join() }];
  const response = await call("strongroom:SearchKeys", { Filters }, region).catch(() => undefined);
  for (const { id, resolve } of questions) resolve(response?.Keys.find(({ KeyId }) => KeyId === id)?.Aliases?.[0]);
}

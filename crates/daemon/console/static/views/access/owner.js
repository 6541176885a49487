// What an owner can give: a person to whom an administrator gave the level Share, and who needs no IAM permission.
// It decides only what the console offers. The server checks each change.

import { permissionsOn } from "../../app/own-access.js";
import { DAY_SECONDS, nowSeconds } from "../../ui/format.js";

/** @typedef {import("./change.js").Asset} Asset */

/** The narrower levels that a level includes. @type {Record<string, string[]>} */
const INCLUDED = { write: ["read"], list: ["read"], use: ["encrypt-only", "decrypt-only", "sign", "verify"] };
const ONLY_FROM_ADMINISTRATORS = ["share", "list"];
/** A duration begins when the change is saved, which is later than when it is offered. */
const MARGIN_SECONDS = 300;

/** @param {Asset} asset */
export const isOwner = (asset) => ownEnd(asset, "share") > 0;

/**
 * Returns the longest time for which the person can give a level, in whole days, hours or minutes. It is 0 if they
 * cannot give the level, and Infinity if their own access does not end.
 * @param {Asset} asset
 * @param {string} level
 */
export function secondsMax(asset, level) {
  if (ONLY_FROM_ADMINISTRATORS.includes(level)) return 0;
  const left = Math.min(ownEnd(asset, level), ownEnd(asset, "share")) - nowSeconds() - MARGIN_SECONDS;
  const unit = [DAY_SECONDS, 3600, 60].find((seconds) => seconds <= left);
  return unit ? Math.floor(left / unit) * unit : 0;
}

/**
 * Returns when the person's level ends, or 0 without it. What another owner shared cannot be passed on.
 * @param {Asset} asset
 * @param {string} level
 */
function ownEnd({ Type, Name, secretName = Name }, level) {
  const ends = permissionsOn(Type, secretName)
    .filter(({ Level, SharedBy }) => !SharedBy && (Level === level || INCLUDED[Level]?.includes(level)))
    .map(({ Expires }) => Expires ?? Infinity);
  return Math.max(0, ...ends);
}

// The server's review of a principal's permissions, which `strongroom access --unused` prints too.

import { call } from "../../api/client.js";
import { route } from "../../app/router.js";
import { disclosure, lines, muted, note, notice, status, withCode } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { narrowButton } from "./change.js";
import { regionOf } from "./permission.js";
import { historyStart } from "./uses.js";

/** @typedef {Responses["strongroom:ListUnusedAccess"]} Review */
/** @typedef {import("./principal.js").Row} Row */

/**
 * Each call reads one page of the audit log, and only the last response has findings. Returns undefined if the user
 * leaves before that.
 * @param {string} Principal
 * @param {HTMLElement} notes Receives the progress, and then what the review may have missed.
 */
export async function readReview(Principal, notes) {
  const [{ region }, StartTime] = [route(), historyStart()];
  let Marker;
  do {
    /** @type {Review} */
    const review = await call("strongroom:ListUnusedAccess", { Principal, StartTime, Marker }, region);
    Marker = review.NextMarker;
    if (!Marker) {
      fill(notes, limitations(review));
      return review;
    }
    fill(notes, note(`Reviewed ${count(review.RecordCount, "audit event")} so far.`));
  } while (notes.isConnected);
  return undefined;
}

/** @param {Review} review */
function limitations({ Warnings, NotReviewed, Undetermined }) {
  const open = Undetermined.map(({ Principal, Permission, Finding }) => `${Principal}: ${Permission}: ${Finding}`);
  return [
    Warnings.length > 0 && notice("warning", "Warnings of the review", lines(Warnings.map(withCode))),
    note(`Not reviewed: ${NotReviewed.join("; ")}.`),
    open.length > 0 && disclosure("Permissions that may be unused", lines(open)),
  ];
}

/**
 * @param {Row} row
 * @param {Review} [review]
 */
export function verdict(row, review) {
  if (!review) return muted("Unknown");
  const { permission } = row;
  if (permission && isElsewhere(permission)) return muted(`See ${regionOf(permission)}`);
  const found = entryOf(row, review.Findings);
  if (found) return [finding(found), permission && found.Narrowing && narrowButton(permission, found.Narrowing)];
  const open = entryOf(row, review.Undetermined);
  return open ? [muted("Not reviewed"), h("small", {}, open.Finding)] : muted("No finding");
}

/**
 * Warns before the removal of a permission that is in use, or may be.
 * @param {Row} row
 * @param {Review} [review]
 */
export function removalWarning(row, review) {
  const unknown = note("Whether this permission is in use is unknown.");
  if (!review || (row.permission && isElsewhere(row.permission))) return unknown;
  const [found, open] = [entryOf(row, review.Findings), entryOf(row, review.Undetermined)];
  // The review omits only the permissions that are needed as they are.
  const entry = found ?? open;
  if (entry && !entry.Used) return open && unknown;
  return notice(
    "warning",
    "This permission is in use",
    "Those calls will be denied, unless another permission allows them.",
    found?.Narrowing && "To keep only the parts that are in use, cancel and choose Narrow.",
  );
}

/**
 * Findings do not name a Region, and the same permission can exist in several.
 * @param {HeldPermission} permission
 */
const isElsewhere = (permission) => regionOf(permission) !== route().region;

/**
 * @param {Row} row
 * @param {UnusedPermission[]} entries
 */
function entryOf({ holder, permission, statement }, entries) {
  const name = permission ? nameInFindings(permission) : statement;
  return entries.find(({ Principal, Permission }) => Principal === holder && Permission === name);
}

/** @param {UnusedPermission} unused */
function finding({ Finding }) {
  const [first, ...rest] = Finding.split("; ");
  const heading = first.replace(/^./, (letter) => letter.toUpperCase());
  return [h("span", { class: "finding" }, status("warning", heading)), h("small", {}, rest.join("; "))];
}

/** Returns the text of the server's `Display for HeldPermission`. @param {HeldPermission} permission */
function nameInFindings({ Type, Name, Level, Expires }) {
  const end = Expires === undefined ? "" : `, until ${new Date(Expires * 1000).toISOString().slice(0, 19)}Z`;
  return `${Type} ${Name} (${Level}${end})`;
}

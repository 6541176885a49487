// The server's review of a principal's permissions, which `strongroom access --unused` prints too.

import { call } from "../../api/client.js";
import { route } from "../../app/router.js";
import { codeBlock, disclosure, lines, muted, note, notice, status, withCode } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { regionOf } from "./permission.js";
import { historyStart } from "./uses.js";

/** @typedef {Responses["strongroom:ListUnusedAccess"]} Review */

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
 * @param {import("./principal.js").Row} row
 * @param {Review} [review]
 */
export function verdict({ holder, permission, statement }, review) {
  if (!review) return muted("Unknown");
  const name = permission ? nameInFindings(permission) : statement;
  const { region } = route();
  // Findings do not name a Region, and the same permission can exist in several.
  if (permission && regionOf(permission) !== region) return muted(`See ${regionOf(permission)}`);
  /** @param {{ Principal: string, Permission: string }} row */
  const isMeant = ({ Principal, Permission }) => Principal === holder && Permission === name;
  const found = review.Findings.find(isMeant);
  if (found) return finding(found);
  const open = review.Undetermined.find(isMeant);
  return open ? [muted("Not reviewed"), h("small", {}, open.Finding)] : muted("No finding");
}

/** @param {Review["Findings"][number]} unused */
function finding({ Finding, Commands }) {
  const [first, ...rest] = Finding.split("; ");
  const heading = first.replace(/^./, (letter) => letter.toUpperCase());
  return [
    h("span", { class: "finding" }, status("warning", heading)),
    h("small", {}, rest.join("; ")),
    Commands.length > 0 && disclosure("Commands", codeBlock("commands", Commands.join("\n"))),
  ];
}

/** Returns the text of the server's `Display for HeldPermission`. @param {HeldPermission} permission */
function nameInFindings({ Type, Name, Level, Expires }) {
  const end = Expires === undefined ? "" : `, until ${new Date(Expires * 1000).toISOString().slice(0, 19)}Z`;
  return `${Type} ${Name} (${Level}${end})`;
}

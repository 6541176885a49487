// The table of ListEffectiveAccess, by principal or by resource. The authorizer decides each row.

import { call } from "../../api/client.js";
import { route } from "../../app/router.js";
import { chips, emptyState, lines, withCode } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { humanize } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";
import { removeButton } from "./change.js";
import { assetLink, holderLink, levelLabel, permissionText, untilText } from "./permission.js";

/** The first response covers few pairs, so that the first rows take as long in any account. */
const FIRST_PAIRS = 50;
/** A later one covers up to 1,000. After this many, the search pauses until the user continues it. */
const REQUESTS_MAX = 6;

/**
 * @param {{ Principal: string } | { Resource: object, PrefixOnly: boolean }} question
 * @param {() => void} [onResponse] Also called after an error.
 */
export function effectiveTable(question, onResponse) {
  const isOfResource = "Resource" in question;
  const notes = h("div", { class: "description table-notes" });
  /** @type {import("../../ui/table.js").Column<EffectiveAccess[]>} */
  const subject = isOfResource
    ? ["Who", ([{ Principal }]) => (Principal === "root" ? "Root user" : holderLink(Principal))]
    : ["Resource", ([first]) => [assetLink(first), h("small", {}, humanize(first.Type))]];
  const { region } = route();

  /** @returns {AsyncGenerator<EffectiveAccess[][], EffectiveAccess[][]>} */
  async function* source() {
    /** @type {Set<string>} */
    const remarks = new Set();
    /** @type {object} */
    let position = { Limit: FIRST_PAIRS };
    for (;;) {
      const page = await call("strongroom:ListEffectiveAccess", { ...question, ...position }, region).finally(
        onResponse,
      );
      page.Notes.forEach((remark) => remarks.add(remark));
      fill(notes, lines([...remarks].map(withCode)));
      const rows = [...Map.groupBy(page.Access, (row) => (isOfResource ? row.Principal : row.Arn)).values()];
      if (!page.NextMarker) return rows;
      yield rows;
      position = { Marker: page.NextMarker };
    }
  }

  const list = pagedTable({
    label: isOfResource ? "Who has access" : "Usable resources",
    columns: [
      subject,
      ["Access", (rows) => chips(rows.map((row) => (row.Level === "write" ? "Write" : levelLabel(row))))],
      ["Why", reasons],
    ],
    source,
    empty: () => emptyState(isOfResource ? "No principal was found" : "No resource was found"),
    requestsMax: REQUESTS_MAX,
  });
  return [notes, list.element];
}

/** Returns the permissions from `allow` behind some rows, each once. @param {EffectiveAccess[]} rows */
function sourcesOf(rows) {
  const all = rows.flatMap((row) => row.Permissions ?? []);
  return [...new Map(all.map((source) => [JSON.stringify(source), source])).values()];
}

/** @param {EffectiveAccess[]} rows */
function reasons(rows) {
  const sources = sourcesOf(rows);
  // The sources say the same, and also name the resource and the level.
  const others = rows.map((row) => row.Reason).filter((reason) => !(sources.length && /^`allow` [^;]*$/.test(reason)));
  return lines([
    ...sources.map((source) => [
      permissionText(source),
      ", given to ",
      source.Holder,
      untilText(source),
      ". ",
      removeButton(source),
    ]),
    ...[...new Set(others)].map((reason) => withCode(reason.replace(/^./, (letter) => letter.toUpperCase()))),
  ]);
}

// The table of ListEffectiveAccess, by principal or by resource. The authorizer decides each row.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { onePage } from "../../api/pages.js";
import { parameter, route } from "../../app/router.js";
import { chips, emptyState, lines, withCode } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { matches, noMatches, searchFilter } from "../../ui/filters.js";
import { humanize } from "../../ui/format.js";
import { searchProgress } from "../../ui/loading.js";
import { pagedTable } from "../../ui/table.js";
import { removeButton } from "./change.js";
import { outsiderLabel, readOutsiders, separateOutsiders } from "./outsiders.js";
import { assetLink, givenText, holderLink, levelLabel, permissionText, untilText } from "./permission.js";

/** @typedef {{ Principal: string } | { Resource: { Type: AssetType, Name: string }, PrefixOnly: boolean }} Question */
/** @typedef {{ rows: EffectiveAccess[], notes: string[] }} Findings */
/**
 * @typedef {object} Entry All routes of one principal to one resource.
 * @property {string} name
 * @property {string} detail
 * @property {EffectiveAccess[]} rows
 */

/** The first response covers few pairs, so that the first rows take as long in any account. */
const FIRST_PAIRS = 50;
/** A later one covers up to 1,000. After this many, the search pauses until the user continues it. */
const REQUESTS_MAX = 16;
const collator = new Intl.Collator("en", { numeric: true });

/**
 * The server's pages have no order, so the table reads all of them and sorts the rows as they arrive.
 * @param {Question} question
 * @param {() => void} [onResponse] Also called after an error.
 */
export function effectiveTable(question, onResponse) {
  const isOfResource = "Resource" in question;
  const { region } = route();
  const notes = h("div", { class: "description table-notes" });
  /** @type {Entry[]} */
  let entries = [];
  let [shown, isComplete] = [-1, false];

  function empty() {
    if (!isComplete) return undefined;
    if (parameter("search")) return noMatches(parameter("search"));
    return emptyState(isOfResource ? "No principal was found" : "No resource was found");
  }

  const list = pagedTable({
    label: isOfResource ? "Who has access" : "Usable resources",
    columns: [
      [
        isOfResource ? "Who" : "Resource",
        ({ name, detail, rows: [first] }) => [
          isOfResource ? holderLink(name) : assetLink(first),
          detail && h("small", {}, detail),
        ],
      ],
      ["Access", ({ rows }) => accessChips(rows)],
      ["Why", ({ rows }) => reasons(rows)],
    ],
    source: () => onePage(entries.filter(({ name, detail }) => matches(`${name} ${detail}`, parameter("search")))),
    empty,
    toolbar: searchFilter(isOfResource ? "Search principals" : "Search resources", () => list.refresh()),
  });

  /** @type {(known: Findings, isDone: boolean) => void} */
  function update(known, isDone) {
    isComplete = isDone;
    fill(notes, lines(known.notes.map(withCode)));
    // A refresh returns to the first page, and takes the focus from a row.
    if (known.rows.length !== shown || (isComplete && entries.length === 0) || parameter("search")) {
      entries = entriesOf(known.rows, isOfResource, region);
      shown = known.rows.length;
      list.refresh();
    }
  }

  return [notes, list.element, searchProgress(() => findings(question, region, onResponse), update, REQUESTS_MAX)];
}

/**
 * Yields everything that is known after each response.
 * @param {Question} question
 * @param {string} region
 * @param {() => void} [onResponse]
 * @returns {AsyncGenerator<Findings, Findings>}
 */
async function* findings(question, region, onResponse) {
  /** @type {EffectiveAccess[]} */
  let rows = [];
  /** @type {Set<string>} */
  const notes = new Set();
  /** @type {object} */
  let position = { Limit: FIRST_PAIRS };
  /** @type {import("./outsiders.js").Outsiders | undefined} */
  let outsiders;
  const known = () => separateOutsiders({ rows, notes: [...notes] }, outsiders);
  for (;;) {
    const page = await call("strongroom:ListEffectiveAccess", { ...question, ...position }, region).finally(onResponse);
    rows = rows.concat(page.Access, page.Blocked ?? []);
    page.Notes.forEach((note) => notes.add(note));
    // An owner may not ask for them, and keeps the notes.
    if (!outsiders && !page.Owner && "Resource" in question && question.Resource.Type === "key") {
      yield known();
      outsiders = await readOutsiders(page.ResourceArns);
    }
    if (!page.NextMarker) return known();
    yield known();
    position = { Marker: page.NextMarker };
  }
}

/**
 * A replica has policies of its own, so it has entries of its own.
 * @param {EffectiveAccess[]} all
 * @param {boolean} isOfResource
 * @param {string} region
 * @returns {Entry[]}
 */
function entriesOf(all, isOfResource, region) {
  const groups = Map.groupBy(all, ({ Principal, Arn }) => `${Principal} ${Arn}`);
  const entries = [...groups.values()].map((rows) => {
    const [{ Principal, Name, Type, Arn }] = rows;
    if (!isOfResource) return { name: Name, detail: humanize(Type), rows };
    const place = parseArn(Arn)?.region ?? region;
    const name = Principal === "root" ? "Root user" : outsiderLabel(Principal);
    return { name, detail: place === region ? "" : `On the replica in ${place}`, rows };
  });
  return entries.sort((a, b) => collator.compare(a.name, b.name) || collator.compare(a.detail, b.detail));
}

/** Such a row has a permission that takes effect again when a restriction ends. @param {EffectiveAccess} row */
const isBlocked = ({ Actions }) => Actions.length === 0;

/** Use includes the narrower levels that another route gives. @param {EffectiveAccess[]} rows */
function accessChips(rows) {
  const hasUse = rows.some((row) => row.Level === "use" && !isBlocked(row));
  const shown = rows.filter(
    ({ Level }) => !(hasUse && ["encrypt-only", "decrypt-only", "sign", "verify"].includes(Level)),
  );
  return chips([...new Set(shown.flatMap(accessLabels))]);
}

/** @param {EffectiveAccess} row */
function accessLabels(row) {
  if (isBlocked(row)) return `${levelLabel(row)} (blocked now)`;
  // Transit computes MACs with an AES key, where the levels Sign and Verify would mislead.
  const isUnnamed = !row.Level || row.Actions.every((action) => action.endsWith("Mac"));
  if (isUnnamed) return row.Actions.map((action) => action.replace("kms:", ""));
  return row.Level === "write" ? "Write" : levelLabel(row);
}

/** Returns the permissions from `allow` behind some rows, each once. @param {EffectiveAccess[]} rows */
function sourcesOf(rows) {
  const all = rows.flatMap((row) => row.Permissions ?? []);
  return [...new Map(all.map((source) => [JSON.stringify(source), source])).values()];
}

/** The permissions of a role are removed in the role's own row. @param {EffectiveAccess[]} rows */
function reasons(rows) {
  const sources = sourcesOf(rows);
  const roles = new Set(rows.flatMap((row) => row.Role ?? []));
  // The sources say the same, and also name the resource and the level.
  const others = rows
    .flatMap((row) => (row.Role ? [] : row.Reason))
    .filter((reason) => !(sources.length && /^`allow` [^;]*$/.test(reason)));
  return lines([
    ...sources.map((source) => [
      permissionText(source),
      givenText(source),
      untilText(source),
      ". ",
      removeButton(source),
    ]),
    ...[...new Set(others)].map((reason) => withCode(reason.replace(/^./, (letter) => letter.toUpperCase()))),
    ...[...roles].map((role) => ["By assuming ", holderLink(role)]),
  ]);
}

// Searches the key inventory. The server counts, filters and sorts, and omits what the caller may not read.

import { ApiError } from "../../api/error.js";
import { pages } from "../../api/pages.js";
import { muted, notice, stateBadge, status } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { count, date, relativeTime } from "../../ui/format.js";
import { unknown } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";

/**
 * @typedef {object} KeyQuery
 * @property {Record<string, string>} filters Empty values are omitted.
 * @property {string} [sort] A field, after a minus sign for descending order.
 * @property {number} [limit]
 */

/** Two pages of a table, and the row that shows whether a third follows. */
const KEYS_PER_REQUEST = 41;

/**
 * @param {KeyQuery} query
 * @param {(matched: number, undetermined: number) => void} [onCounts]
 */
export function keyPages({ filters, sort = "alias", limit = KEYS_PER_REQUEST }, onCounts) {
  const input = {
    Filters: Object.entries(filters).flatMap(([Name, Value]) => (Value ? [{ Name, Value }] : [])),
    SortBy: sort.replace(/^-/, ""),
    Descending: sort.startsWith("-"),
    Limit: limit,
  };
  return pages("strongroom:SearchKeys", input, ({ Keys, Matched, Undetermined = 0 }) => {
    if (Matched !== undefined) onCounts?.(Matched, Undetermined);
    return Keys;
  });
}

/**
 * A table of the keys that match, with their number and a warning if others might match too.
 * @param {Omit<import("../../ui/table.js").PagedOptions<InventoryKey>, "source">} options
 * @param {() => KeyQuery} query
 */
export function inventoryTable(options, query) {
  let counts = { matched: 0, undetermined: 0 };
  const warning = h("div", { class: "table-warning" });
  function source() {
    const own = (counts = { matched: 0, undetermined: 0 });
    const current = query();
    fill(warning);
    return keyPages(current, (matched, undetermined) => {
      Object.assign(own, { matched, undetermined });
      if (own === counts && undetermined > 0) fill(warning, undeterminedNotice(current, undetermined));
    });
  }
  return pagedTable({
    ...options,
    source,
    toolbar: [options.toolbar, warning],
    total: () => counts.matched,
    empty: () => counts.undetermined === 0 && options.empty(),
  });
}

/**
 * Returns the first action that the caller lacks for the value that the filter `name` tests.
 * @param {InventoryKey} row
 * @param {string} name
 */
export const deniedAction = (row, name) => actionsOf(name).find((action) => row.Denied.includes(action));

/**
 * Returns the cell for a value that cannot be read, or undefined if it can.
 * @param {InventoryKey} row
 * @param {string} name
 */
export function unreadable(row, name) {
  if (row.Damaged) return status("danger", "Damaged");
  const operation = deniedAction(row, name);
  return operation && unknown(new ApiError({ code: "AccessDenied", message: "", operation }));
}

/** @param {InventoryKey} row */
export function statusCell(row) {
  const key = row.Metadata;
  if (!key) return unreadable(row, "state");
  return [stateBadge(key.KeyState), key.DeletionDate && h("small", {}, "on ", date(key.DeletionDate))];
}

/** @param {InventoryKey} row */
export const lastUseCell = (row) =>
  relativeTime(row.LastUsedDate) ?? unreadable(row, "unused-for") ?? muted("None recorded");

/**
 * @param {string} filter
 * @returns {Operation[]}
 */
function actionsOf(filter) {
  /** @type {Record<string, Operation[]>} */
  const actions = {
    manager: [],
    name: ["kms:ListAliases"],
    alias: ["kms:ListAliases"],
    tag: ["kms:ListResourceTags"],
    rotation: ["kms:GetKeyRotationStatus"],
    "material-older-than": ["kms:DescribeKey", "kms:ListKeyRotations"],
    "unused-for": ["kms:GetKeyLastUsage"],
  };
  return actions[filter] ?? ["kms:DescribeKey"];
}

/**
 * @param {KeyQuery} query
 * @param {number} keys
 */
function undeterminedNotice({ filters }, keys) {
  const needed = new Set(Object.entries(filters).flatMap(([name, value]) => (value ? actionsOf(name) : [])));
  return notice(
    "warning",
    `${count(keys, "key")} could not be checked`,
    `The list may be incomplete. This search needs ${[...needed].join(", ")}.`,
  );
}

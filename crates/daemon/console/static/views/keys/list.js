// The lists of customer managed and AWS managed keys.

import { href } from "../../app/router.js";
import { button, link, linkButton } from "../../ui/buttons.js";
import { card, emptyState, mono, muted, page } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { refreshButton } from "../../ui/filters.js";
import { date } from "../../ui/format.js";
import { USAGE_LABELS, isPendingDeletion, rotatesAutomatically, shortAlias } from "./key.js";
import { exportKeys } from "./list-export.js";
import { keyFilters } from "./list-filters.js";
import { inventoryTable, lastUseCell, statusCell, unreadable } from "./search.js";

/** @type {import("../../ui/table.js").Column<InventoryKey>[]} */
const COLUMNS = [
  ["Aliases", aliasesCell],
  ["Key ID", idCell],
  ["Status", statusCell],
  ["Key spec", specCell, "nowrap"],
  ["Last used", lastUseCell, "nowrap"],
  [
    "Next rotation",
    (row) => [nextRotation(row), row.MaterialDate && h("small", {}, "Material: ", date(row.MaterialDate))],
  ],
];

export function customerKeys() {
  const wizard = `${href(["keys"])}?create`;
  return keyList(
    {
      title: "Customer managed keys",
      description: "Keys that you create, and whose policies and lifecycle you control.",
      actions: linkButton("Create key", wizard, "primary"),
    },
    { manager: "CUSTOMER" },
    emptyState(
      "No keys",
      "This account has no customer managed keys in this Region.",
      linkButton("Create your first key", wizard),
    ),
  );
}

export function managedKeys() {
  return keyList(
    {
      title: "AWS managed keys",
      description: "Keys that services such as S3 and Secrets Manager create for you. They are read-only.",
    },
    { alias: "alias/aws/" },
    emptyState("No AWS managed keys", "A service creates its key when you first use it in this Region."),
  );
}

/**
 * @param {import("../../ui/content.js").PageHeader} header
 * @param {Record<string, string>} scope The filters that always apply.
 * @param {Child} empty
 */
function keyList(header, scope, empty) {
  const refresh = () => list.refresh();
  const controls = keyFilters(refresh);
  const filters = () => ({ ...scope, ...controls.values() });
  /** @type {ReturnType<typeof inventoryTable>} */
  const list = inventoryTable(
    {
      label: header.title,
      columns: COLUMNS,
      empty: () =>
        Object.values(controls.values()).some(Boolean)
          ? emptyState("No matches", "No key matches all filters.")
          : empty,
      toolbar: [controls.search, refreshButton(refresh), controls.selectors],
    },
    () => ({ filters: filters(), sort: controls.sort() }),
  );
  return page(
    { ...header, actions: [button("Export CSV", () => exportKeys(filters())), header.actions] },
    card(list.element),
  );
}

/** @param {InventoryKey} row */
function aliasesCell(row) {
  const names = row.Aliases?.map(shortAlias).join(", ");
  return [
    names ? link(names, href(["keys", row.KeyId])) : (unreadable(row, "alias") ?? muted("No alias")),
    detail(row.Metadata?.Description),
  ];
}

/** @param {InventoryKey} row */
function idCell({ KeyId, Tags = [] }) {
  return [
    h("span", { class: "nowrap" }, link(mono(KeyId), href(["keys", KeyId]))),
    detail(Tags.map((tag) => `${tag.TagKey}=${tag.TagValue}`).join(", ")),
  ];
}

/** @param {string | undefined} text */
const detail = (text) => text && h("small", { class: "clamped", title: text }, text);

/** @param {InventoryKey} row */
function specCell(row) {
  const key = row.Metadata;
  if (!key) return unreadable(row, "spec");
  return [
    key.KeySpec,
    h("small", {}, USAGE_LABELS[key.KeyUsage]),
    key.Origin !== "AWS_KMS" && h("small", {}, `Origin: ${key.Origin}`),
  ];
}

/** @param {InventoryKey} row */
function nextRotation(row) {
  const key = row.Metadata;
  if (key?.KeyManager === "AWS") return muted("Automatic");
  if (key && (!rotatesAutomatically(key) || isPendingDeletion(key))) return muted("Not applicable");
  return date(row.NextRotationDate) ?? unreadable(row, "rotation") ?? muted("Off");
}

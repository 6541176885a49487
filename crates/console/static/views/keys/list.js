// The lists of customer managed and AWS managed keys.

import { call } from "../../api/client.js";
import { href, parameter } from "../../app/router.js";
import { link, linkButton } from "../../ui/buttons.js";
import { card, emptyState, mono, muted, page, stateBadge } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { noMatches, refreshButton, searchFilter, selectFilter } from "../../ui/filters.js";
import { date } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";
import { unknown } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";
import { USAGE_LABELS, isPendingDeletion, lastUsed, rotatesAutomatically } from "./key.js";
import { keySearch } from "./search.js";

/** @typedef {import("./search.js").KeyRow} KeyRow */

/** A search by description then pauses after about 20,000 keys. */
const REQUESTS_MAX = 1000;

/** @type {import("../../ui/table.js").Column<KeyRow>[]} */
const COLUMNS = [
  ["Aliases", aliasesCell],
  ["Key ID", (row) => link(mono(row.id), href(["keys", row.id])), "nowrap"],
  ["Status", ({ key, error }) => (key ? keyStatus(key) : unknown(error))],
  [
    "Key spec",
    ({ key, error }) => (key ? [key.KeySpec, h("small", {}, USAGE_LABELS[key.KeyUsage])] : unknown(error)),
    "nowrap",
  ],
  ["Last used", (row) => lazy(lastUsed(row.id)), "nowrap"],
  ["Next rotation", ({ key, error }) => (key ? lazy(nextRotation(key)) : unknown(error))],
];

export function customerKeys() {
  const wizard = `${href(["keys"])}?create`;
  const list = keyTable("Customer managed keys", {
    source: (search) => {
      const [by, text] = [parameter("by"), parameter("search")];
      if (by === "description") return search.byDescription(text);
      return by === "tag" ? search.byTag(text) : search.byName(text);
    },
    filters: (refresh) => [
      searchFilter("Search keys", refresh),
      selectFilter(
        "Search by",
        "by",
        [
          ["name", "Alias or key ID"],
          ["description", "Description"],
          ["tag", "Tag (key or key=value)"],
        ],
        refresh,
      ),
    ],
    empty: () =>
      emptyState(
        "No keys",
        "This account has no customer managed keys in this Region.",
        linkButton("Create your first key", wizard),
      ),
  });
  return page(
    {
      title: "Customer managed keys",
      description: "Keys that you create, and whose policies and lifecycle you control.",
      actions: linkButton("Create key", wizard, "primary"),
    },
    list,
  );
}

export function managedKeys() {
  const list = keyTable("AWS managed keys", {
    source: (search) => search.managed(parameter("search")),
    filters: (refresh) => searchFilter("Search keys", refresh),
    empty: () => emptyState("No AWS managed keys", "A service creates its key when you first use it in this Region."),
  });
  return page(
    {
      title: "AWS managed keys",
      description: "Keys that services such as S3 and Secrets Manager create for you. They are read-only.",
    },
    list,
  );
}

/**
 * @param {string} label
 * @param {object} options
 * @param {(search: ReturnType<typeof keySearch>) => AsyncGenerator<KeyRow[], KeyRow[]>} options.source
 * @param {(refresh: () => void) => Child} options.filters
 * @param {() => Child} options.empty
 */
function keyTable(label, { source, filters, empty }) {
  let search = keySearch();
  /** @type {ReturnType<typeof pagedTable>} */
  const list = pagedTable({
    label,
    columns: COLUMNS,
    source: () => source(search),
    empty: () => (parameter("search") ? noMatches(parameter("search")) : empty()),
    toolbar: [filters(() => list.refresh()), refreshButton(refresh)],
    retry: refresh,
    requestsMax: REQUESTS_MAX,
  });
  function refresh() {
    search = keySearch();
    list.refresh();
  }
  return card(list.element);
}

/** @param {KeyRow} row */
function aliasesCell({ id, aliases, key }) {
  const links = aliases.then((names) => names.length > 0 && link(names.join(", "), href(["keys", id])));
  return [lazy(links), key?.Description && h("small", { class: "clamped", title: key.Description }, key.Description)];
}

/** @param {Key} key */
function keyStatus(key) {
  return [stateBadge(key.KeyState), key.DeletionDate && h("small", {}, "on ", date(key.DeletionDate))];
}

/** @param {Key} key */
async function nextRotation(key) {
  if (!rotatesAutomatically(key) || isPendingDeletion(key)) return undefined;
  const { NextRotationDate } = await call("kms:GetKeyRotationStatus", { KeyId: key.Arn });
  return date(NextRotationDate) ?? muted("Off");
}

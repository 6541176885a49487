// The list of secrets and parameters, by folder. It never reads a value.

import { mapPages } from "../../api/pages.js";
import { keyLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
import { href, parameter as query } from "../../app/router.js";
import { button, link, linkButton } from "../../ui/buttons.js";
import { card, emptyState, muted, note, page, stateBadge, status } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { noMatches, refreshButton, searchFilter, selectFilter } from "../../ui/filters.js";
import { date, nowSeconds, utcDate } from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { problem } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { folderAccess, reviewablePrefixes } from "../access/resource.js";
import { parameterHref, parameterKey } from "../parameters/parameter.js";
import { childrenOf, folderCrumbs, merge, parametersIn, secretsIn, TITLE } from "./folders.js";
import { DEFAULT_KEY, deletionNote, secretHref } from "./secret.js";

/** @typedef {import("./folders.js").Entry} Entry */

const BATCHES_MAX = 20;
const PARTLY_SORTED = "This list is too long to sort as a whole. To open a folder directly, enter /PATH/ in Go to.";
/** @type {[string, string][]} */
const KINDS = [
  ["", TITLE],
  ["secrets", "Only secrets"],
  ["parameters", "Only parameters"],
];
/** @type {[kind: string, action: string, read: typeof secretsIn][]} */
const LISTS = [
  ["secrets", "secretsmanager:ListSecrets", secretsIn],
  ["parameters", "ssm:DescribeParameters", parametersIn],
];

/** @param {Secret} secret */
export const secretKey = (secret) => keyLink(secret.KmsKeyId || DEFAULT_KEY);

/** The next rotation date stays in the past after a rotation fails. @param {Secret} secret */
export function rotationBadge({ RotationEnabled, NextRotationDate = Infinity }) {
  if (NextRotationDate <= nowSeconds()) return status("danger", "Overdue");
  return stateBadge(RotationEnabled ? "Enabled" : "Disabled");
}

export function secretList() {
  const folder = query("folder").replace(/[^/]$/, "$&/");
  const prefixes = folder ? reviewablePrefixes(folder) : [];
  /** @type {import("../../ui/tabs.js").Tab[]} */
  const views = [
    ["contents", "Contents", () => contents(folder)],
    ["access", "Access", () => folderAccess(prefixes)],
  ];
  return page(
    {
      title: /[^/]*\/$/.exec(folder)?.[0] ?? TITLE,
      parents: folder ? folderCrumbs(folder, { kind: query("kind") }) : undefined,
      description: !folder && "Passwords, tokens and settings in Secrets Manager and Parameter Store.",
      actions: [
        linkButton("Create parameter", href(["parameters"], { create: "1", folder })),
        linkButton("Create secret", href(["secrets"], { create: "1", folder }), "primary"),
      ],
    },
    prefixes.length > 0 ? tabs(...views) : contents(folder),
  );
}

/** @param {string} folder */
function contents(folder) {
  const refresh = () => list.refresh();
  const kind = selectFilter("Show", "kind", KINDS, refresh);
  const notes = h("div", { class: "table-warning" });

  function source() {
    // A late response to an earlier search must not describe this one.
    const [search, own] = [query("search"), h("div", { class: "stack" })];
    fill(notes, own);
    const sources = [];
    for (const [name, action, read] of LISTS.filter(([each]) => ["", each].includes(kind.value))) {
      // A person who may list neither kind gets the server's denials.
      if (may(action) || !may(...LISTS.map(([, each]) => each))) sources.push(read(folder, search));
      else own.append(note(`The list omits ${name}, because you lack ${action}.`));
    }
    const children = childrenOf(folder);
    let batches = 0;
    return mapPages(
      merge(sources, (error) => own.append(problem(error, button("Retry", refresh)))),
      (entries) => {
        if (++batches === 2) own.append(note(PARTLY_SORTED));
        return search ? entries : children(entries);
      },
    );
  }

  function empty() {
    if (notes.querySelector("[role=alert]")) return undefined;
    const listed = LISTS.filter(([name, action]) => ["", name].includes(kind.value) && may(action));
    if (listed.length === 0) return undefined;
    if (query("search")) return noMatches(query("search"));
    const scope = folder ? "This folder" : "This account";
    return emptyState(`No ${listed.map(([name]) => name).join(" or ")}`, `${scope} has none in this Region.`);
  }

  /** @type {ReturnType<typeof pagedTable>} */
  const list = pagedTable({
    label: TITLE,
    columns: [
      ["Name", (entry) => nameCell(folder, entry)],
      ["Type", typeCell, "nowrap"],
      [
        "Encryption key",
        ({ secret, parameter }) => (secret ? secretKey(secret) : parameter && parameterKey(parameter)),
      ],
      ["Rotation", ({ secret }) => secret && rotationBadge(secret)],
      ["Last changed", ({ secret, parameter }) => date(secret?.LastChangedDate ?? parameter?.LastModifiedDate)],
      [
        "Last retrieved (UTC)",
        ({ secret, parameter }) => (parameter ? muted("Not recorded") : utcDate(secret?.LastAccessedDate)),
      ],
    ],
    source,
    empty,
    toolbar: [searchFilter("Search by name, description or tag=value", refresh), kind, refreshButton(refresh), notes],
    requestsMax: BATCHES_MAX,
  });
  return card(list.element);
}

/**
 * @param {string} folder
 * @param {Entry} entry
 */
function nameCell(folder, { path, secret, parameter }) {
  const item = secret ?? parameter;
  if (!item) {
    const address = href(["secrets"], { folder: path, kind: query("kind") });
    return h("a", { class: "folder", href: address }, icon("folder"), path.slice(folder.length));
  }
  // Only the whole name tells the secrets `a/b` and `/a/b` apart.
  return [
    link(item.Name, secret ? secretHref(secret) : parameterHref(item)),
    secret && deletionNote(secret),
    h("small", {}, item.Description),
  ];
}

/** @param {Entry} entry */
function typeCell({ secret, parameter }) {
  if (parameter) return ["Parameter", h("small", {}, parameter.Type)];
  return secret ? "Secret" : muted("Folder");
}

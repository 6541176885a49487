// The keys, secrets, parameters and folders that `allow` gave the signed-in person, who need not be able to list.

import { isDenied } from "../../api/error.js";
import { onePage, pages } from "../../api/pages.js";
import { ownAccess } from "../../app/own-access.js";
import { href, parameter, reload } from "../../app/router.js";
import { button, link, linkButton } from "../../ui/buttons.js";
import { card, chips, emptyState, note, page, panel } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";
import { dateTime, humanize } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { deletionNote } from "../secrets/secret.js";
import { shareButton } from "./change.js";
import { isOwner } from "./owner.js";
import { giverName, isPrefix, levelLabel } from "./permission.js";
import { accessTab, folderAsset } from "./resource.js";

const REQUESTS_MAX = 10;

/** @returns {[string, string][]} */
export const homeCrumbs = () => [["Home", href(["home"])]];

/** @param {HeldPermission} permission */
export function sharedHref(permission) {
  const { Type, Name, Pattern } = permission;
  if (isPrefix(permission)) return href(["shared", Name], { type: Type });
  return href([`${Type}s`, Type === "key" && !Name.startsWith("alias/") ? Pattern : Name]);
}

/** Returns false if nothing is shared. */
export function sharedPanel() {
  const { Permissions, OtherRegions, error } = ownAccess();
  if (error && !isDenied(error)) return panel({ title: "Shared with you" }, problem(error, button("Retry", reload)));
  const rows = Permissions.toSorted((a, b) => a.Name.localeCompare(b.Name));
  const regions = OtherRegions.map((region) => link(region, href(["home"], {}, region)));
  const list = pagedTable({
    label: "Shared with you",
    columns: [
      ["Name", (row) => [link(row.Name, sharedHref(row)), deletionNote(row), h("small", {}, typeLabel(row))]],
      ["Access", levelLabel],
      ["Given to", (row) => row.Holder],
      ["Given by", giverName],
      ["Ends", (row) => dateTime(row.Expires)],
    ],
    source: () => onePage(rows),
    empty: () => note("Nothing in this Region."),
  });
  const description = regions.length > 0 && ["More is in ", chips(regions)];
  return rows.length + regions.length > 0 && panel({ title: "Shared with you", description }, list.element);
}

/** @param {string} Prefix Such as `shop/*`. */
export function sharedFolderPage(Prefix) {
  const Type = parameter("type") === "parameter" ? "parameter" : "secret";
  const description = `The ${Type}s in this folder that you may use.`;
  const heading = { title: Prefix, parents: homeCrumbs(), description };
  const [asset, arn] = folderAsset(Type, Prefix);
  const folder = Prefix.replace(Type === "parameter" ? /^\/|\*$/g : /\*$/, "");
  const create = linkButton(`Create ${Type}`, href([`${Type}s`], { create: "1", folder }));
  if (!isOwner(asset)) return page({ ...heading, actions: create }, names(Type, Prefix));
  return page(
    { ...heading, actions: [create, shareButton(asset)] },
    tabs(["contents", "Contents", () => names(Type, Prefix)], accessTab(asset, arn)),
  );
}

/**
 * @param {AssetType} Type
 * @param {string} Prefix
 */
function names(Type, Prefix) {
  /** @param {Responses["strongroom:ListOwnNames"]} response */
  function entries({ Names, PlannedDeletions = [] }) {
    const dates = new Map(PlannedDeletions.map(({ Name, DeletionDate }) => [Name, DeletionDate]));
    return Names.map((Name) => ({ Name, DeletionDate: dates.get(Name) }));
  }
  const list = searchableTable({
    label: "Names",
    searchLabel: "Search names",
    columns: [["Name", (entry) => [link(entry.Name, href([`${Type}s`, entry.Name])), deletionNote(entry)]]],
    source: () => pages("strongroom:ListOwnNames", { Type, Prefix, IncludePlannedDeletion: true }, entries),
    text: ({ Name }) => Name,
    empty: () => emptyState(`No ${Type}s`),
    requestsMax: REQUESTS_MAX,
  });
  return card(list.element);
}

/** @param {HeldPermission} permission */
const typeLabel = (permission) => (isPrefix(permission) ? `Folder of ${permission.Type}s` : humanize(permission.Type));

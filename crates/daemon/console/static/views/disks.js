// The machines whose disks unlock at boot. Each is a KMS key with an alias and two tags.

import { href, parameter } from "../app/router.js";
import { link } from "../ui/buttons.js";
import { card, chips, emptyState, page, status } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { noMatches, refreshButton, searchFilter } from "../ui/filters.js";
import { inventoryTable, lastUseCell, statusCell, unreadable } from "./keys/search.js";

export const DISK_ALIAS_PREFIX = "alias/disks/";
const DISK_NAME_TAG = "strongroom:disk";
const NETWORKS_TAG = "strongroom:disk-networks";

export function diskList() {
  const refresh = () => list.refresh();
  /** @type {ReturnType<typeof inventoryTable>} */
  const list = inventoryTable(
    {
      label: "Disks",
      columns: [
        [
          "Machine",
          (row) => [
            link(machineNames(row).join(", "), href(["keys", row.KeyId])),
            h("small", { class: "mono" }, row.KeyId),
          ],
        ],
        ["Status", machineStatus],
        [
          "Allowed networks",
          (row) => unreadable(row, "tag") ?? chips(tag(row, NETWORKS_TAG).split(" ").filter(Boolean)),
        ],
        ["Last unlock", lastUseCell],
      ],
      empty: () =>
        parameter("search")
          ? noMatches(parameter("search"))
          : emptyState("No disks", ["Add a machine with ", h("code", {}, "strongroom disk add"), "."]),
      toolbar: [searchFilter("Search machines", refresh), refreshButton(refresh)],
    },
    () => ({ filters: { alias: DISK_ALIAS_PREFIX, name: parameter("search") } }),
  );
  return page(
    {
      title: "Disks",
      description: "Machines whose disks unlock at boot. Disable a machine's key to keep them locked.",
    },
    card(list.element),
  );
}

/** @param {{ Aliases?: string[] }} key */
function machineNames({ Aliases = [] }) {
  return Aliases.filter((name) => name.startsWith(DISK_ALIAS_PREFIX)).map((name) =>
    name.slice(DISK_ALIAS_PREFIX.length),
  );
}

/** @type {(row: InventoryKey, key: string) => string} */
const tag = (row, key) => row.Tags?.find(({ TagKey }) => TagKey === key)?.TagValue ?? "";

/** The server unlocks only if the tag repeats the name in the alias. @param {InventoryKey} row */
function machineStatus(row) {
  if (!row.Tags || machineNames(row).includes(tag(row, DISK_NAME_TAG))) return statusCell(row);
  return [status("warning", "Does not unlock"), h("small", {}, `The tag ${DISK_NAME_TAG} does not name this machine`)];
}

// The table of a resource's tags.

import { emptyState, panel } from "../ui/content.js";
import { table } from "../ui/table.js";

/**
 * @param {Tag[] | undefined} tags
 * @param {Child} [actions]
 */
export function tagsPanel(tags = [], actions = undefined) {
  return panel(
    { title: "Tags", actions },
    table(
      "Tags",
      [
        ["Tag key", (tag) => tag.Key],
        ["Tag value", (tag) => tag.Value],
      ],
      tags,
      emptyState("No tags"),
    ),
  );
}

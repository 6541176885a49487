// The table of a resource's tags, and their editor.

import { may } from "../app/own-access.js";
import { button } from "../ui/buttons.js";
import { emptyState, note, panel } from "../ui/content.js";
import { confirmChange } from "../ui/dialog.js";
import { pairEditor } from "../ui/fields.js";
import { InputError } from "../ui/problem.js";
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

/** @param {[string, string][]} [initial] */
export function tagFields(initial) {
  const editor = pairEditor(["Tag key", "Tag value"], "Add tag", initial);
  function value() {
    const pairs = editor.value();
    if (new Map(pairs).size < pairs.length) {
      throw new InputError("A tag key is repeated", "Each tag needs a key of its own.");
    }
    return pairs.map(([Key, Value]) => ({ Key, Value }));
  }
  return { element: editor.element, value };
}

/**
 * Returns false unless the person may both add and remove tags.
 * @param {string} noun The type of the resource.
 * @param {Tag[]} tags
 * @param {{ add: (tags: Tag[]) => Change, remove: (keys: string[]) => Change }} operations
 */
export function editTagsButton(noun, tags, { add, remove }) {
  if (!may(add([]).operation) || !may(remove([]).operation)) return false;
  const before = new Map(tags.map(({ Key, Value = "" }) => [Key, Value]));
  return button("Edit tags", () => {
    const editor = tagFields([...before]);
    /** Tags are added first, so that a rejected tag removes nothing. */
    function changes() {
      const after = editor.value();
      const added = after.filter((tag) => before.get(tag.Key) !== tag.Value);
      const removed = [...before.keys()].filter((name) => !after.some((tag) => tag.Key === name));
      return [added.length > 0 ? add(added) : [], removed.length > 0 ? remove(removed) : []].flat();
    }
    const warning = note(`Policies can test tags, so a change can allow or deny access to this ${noun}.`);
    confirmChange({
      title: "Edit tags",
      content: [warning, editor.element],
      confirm: "Save",
      changes,
      success: "Saved the tags.",
    });
  });
}

// The tags of a key.

import { collect, pages } from "../../api/pages.js";
import { button } from "../../ui/buttons.js";
import { note } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { pairEditor } from "../../ui/fields.js";
import { InputError } from "../../ui/problem.js";
import { tagsPanel } from "../tags.js";
import { isEditable } from "./key.js";

/**
 * @param {string} KeyId
 * @param {Key} [key] Absent if the caller may not describe the key.
 */
export async function tagsTab(KeyId, key) {
  const tags = await listTags(KeyId);
  const edit = key && isEditable(key) && button("Edit tags", () => editTags(KeyId, tags));
  return tagsPanel(
    [...tags].map(([Key, Value]) => ({ Key, Value })),
    edit,
  );
}

/** @param {string} KeyId */
export async function listTags(KeyId) {
  const found = await collect(pages("kms:ListResourceTags", { KeyId }, (page) => page.Tags));
  return new Map(found.map((tag) => [tag.TagKey, tag.TagValue]));
}

/** @param {[string, string][]} [initial] */
export function tagEditor(initial) {
  const editor = pairEditor(["Tag key", "Tag value"], "Add tag", initial);
  function value() {
    const pairs = editor.value();
    if (new Map(pairs).size < pairs.length) {
      throw new InputError("A tag key is repeated", "Each tag needs a key of its own.");
    }
    return pairs.map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
  }
  return { element: editor.element, value };
}

/**
 * @param {string} KeyId
 * @param {Map<string, string>} before
 */
function editTags(KeyId, before) {
  const editor = tagEditor([...before]);
  /** Tags are added first, so that a rejected tag removes nothing. */
  function changes() {
    const after = editor.value();
    const Tags = after.filter((tag) => before.get(tag.TagKey) !== tag.TagValue);
    const TagKeys = [...before.keys()].filter((name) => !after.some((tag) => tag.TagKey === name));
    /** @type {Change[]} */
    const list = [];
    if (Tags.length > 0) list.push({ operation: "kms:TagResource", input: { KeyId, Tags } });
    if (TagKeys.length > 0) list.push({ operation: "kms:UntagResource", input: { KeyId, TagKeys } });
    return list;
  }
  const warning = note("Policies can test tags, so a change can allow or deny access to this key.");
  confirmChange({
    title: "Edit tags",
    content: [warning, editor.element],
    confirm: "Save",
    changes,
    success: "Saved the tags.",
  });
}

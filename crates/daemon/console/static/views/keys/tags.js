// The tags of a key.

import { collect, pages } from "../../api/pages.js";
import { editTagsButton, tagFields, tagsPanel } from "../tags.js";
import { isEditable } from "./key.js";

/**
 * @param {string} KeyId
 * @param {Key} [key] Absent if the caller may not describe the key.
 */
export async function tagsTab(KeyId, key) {
  const tags = [...(await listTags(KeyId))].map(([Key, Value]) => ({ Key, Value }));
  const edit = editTagsButton("key", tags, {
    add: (added) => ({ operation: "kms:TagResource", input: { KeyId, Tags: kmsTags(added) } }),
    remove: (TagKeys) => ({ operation: "kms:UntagResource", input: { KeyId, TagKeys } }),
  });
  return tagsPanel(tags, key && isEditable(key) && edit);
}

/** @param {string} KeyId */
export async function listTags(KeyId) {
  const found = await collect(pages("kms:ListResourceTags", { KeyId }, (page) => page.Tags));
  return new Map(found.map((tag) => [tag.TagKey, tag.TagValue]));
}

/** @param {[string, string][]} [initial] */
export function tagEditor(initial) {
  const { element, value } = tagFields(initial);
  return { element, value: () => kmsTags(value()) };
}

/** @param {Tag[]} tags */
const kmsTags = (tags) => tags.map(({ Key, Value }) => ({ TagKey: Key, TagValue: Value }));

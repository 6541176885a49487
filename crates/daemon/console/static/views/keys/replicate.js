// Replicates a multi-Region key. The form starts with the primary's description, tags and policy.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { REGION_PATTERN, href, navigate } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { notice, page, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { field, input, optionalLabel } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form, parseJsonInput, protectInput } from "../../ui/form.js";
import { indentJson } from "../../ui/format.js";
import { policyEditor } from "./edit-policy.js";
import { isPrimary, keyParents, loadKey, readPolicy } from "./key.js";
import { listTags, tagEditor } from "./tags.js";

/** @param {string} reference */
export async function replicationPage(reference) {
  const named = await loadKey(reference);
  const { key, name } = named;
  const header = { title: "Replicate key", parents: keyParents(named) };
  if (!isPrimary(key)) return page(header, notice("info", "Only a multi-Region primary key can be replicated"));
  // Policies can test tags, so the form never omits them silently.
  const [stored, storedTags] = await Promise.all([readPolicy(key.Arn), listTags(key.Arn)]);
  const region = input({
    required: true,
    pattern: REGION_PATTERN,
    "data-invalid": "Enter a Region such as eu-west-1.",
  });
  const description = input({ value: key.Description });
  // A text field drops line breaks.
  const shownDescription = description.value;
  const primaryRegion = parseArn(key.Arn)?.region ?? "";
  const [tags, policy] = [tagEditor([...storedTags]), policyEditor(key, indentJson(stored))];
  const request = () => ({
    KeyId: key.Arn,
    ReplicaRegion: region.value,
    Description: description.value === shownDescription ? key.Description : description.value,
    Policy: policy.value(),
    Tags: tags.value().length > 0 ? tags.value() : undefined,
  });
  const replication = form({
    content: [
      panel({ title: "Replica" }, field("Replica Region", region), field(optionalLabel("Description"), description)),
      panel({ title: "Tags" }, tags.element),
      stored.includes(primaryRegion) &&
        notice(
          "warning",
          `The primary's policy names ${primaryRegion}`,
          "Statements limited to that Region do not apply to the replica, even if they deny access. Adapt them below.",
        ),
      policy.element,
      commandPreview(() => [{ operation: "kms:ReplicateKey", input: request() }]),
    ],
    actions: [linkButton("Cancel", href(["keys", key.KeyId]), "plain"), submitButton("Create replica")],
    async submit() {
      const replica = request();
      parseJsonInput("policy", replica.Policy);
      await call("kms:ReplicateKey", replica);
      navigate(href(["keys", key.KeyId], {}, replica.ReplicaRegion));
      flash(`Replicated key ${name} to ${replica.ReplicaRegion}.`);
    },
  });
  return page(
    {
      ...header,
      description:
        "A replica shares the key ID and key material. Its policy and tags are its own, and it gets no aliases or grants.",
      actions: policy.toggle,
    },
    h("div", { class: "narrow" }, protectInput(replication)),
  );
}

// Schedules a key's deletion, after showing what depends on it.

import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { href, navigate } from "../../app/router.js";
import { button, linkButton, submitButton } from "../../ui/buttons.js";
import { chips, notice, page, panel, properties } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { field, input, integerInput } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { lazy } from "../../ui/loading.js";
import { disable } from "./actions.js";
import { dependentsPanel } from "./dependents.js";
import { isEditable, keyParents, listAliases, loadKey, shortAlias } from "./key.js";

const WAITING_DAYS = { min: 7, max: 30 };

/** @param {string} reference */
export async function deletionPage(reference) {
  const named = await loadKey(reference);
  const { key } = named;
  const header = { title: "Schedule key deletion", parents: keyParents(named) };
  if (key.KeyManager === "AWS") return page(header, notice("info", "An AWS managed key cannot be deleted"));
  if (!isEditable(key)) {
    return page(header, notice("info", "This key is already pending deletion"), dependentsPanel(key));
  }
  return page(
    {
      ...header,
      description:
        "After a key is deleted, data encrypted under it is unrecoverable. Check that nothing still needs it.",
    },
    h("div", { class: "stack narrow" }, dependentsPanel(key), deletionForm(named)),
  );
}

/** @param {import("./key.js").NamedKey} named */
function deletionForm(named) {
  const { key, name } = named;
  const days = integerInput(WAITING_DAYS.max, WAITING_DAYS.min, WAITING_DAYS.max);
  const confirmation = input();
  const check = () =>
    confirmation.setCustomValidity(
      [name, `alias/${name}`, key.KeyId].includes(confirmation.value.trim()) ? "" : `Type ${name} to confirm.`,
    );
  confirmation.addEventListener("input", check);
  check();
  const request = () => ({ KeyId: key.Arn, PendingWindowInDays: days.valueAsNumber });
  const aliases = listAliases(key.Arn).then((all) => chips(all.map((alias) => shortAlias(alias.AliasName))) || "None");
  const alternative =
    key.KeyState === "Enabled" &&
    may("kms:DisableKey") &&
    notice(
      "info",
      "Not sure? Disable the key first",
      "A disabled key shows what depends on it, and you can enable it again at any time.",
      h(
        "div",
        { class: "actions" },
        button("Disable instead", () => disable(named), "primary"),
      ),
    );
  return form({
    content: panel(
      { title: "Confirm deletion" },
      alternative,
      properties(["Aliases", lazy(aliases)]),
      field(
        "Waiting period (in days)",
        days,
        "From 7 to 30 days. During this time the key is unusable, and you can cancel the deletion.",
      ),
      field("Confirm the alias or key ID", confirmation, ["Type ", h("strong", {}, name), "."]),
      commandPreview(() => [{ operation: "kms:ScheduleKeyDeletion", input: request() }]),
    ),
    actions: [linkButton("Cancel", href(["keys", key.KeyId]), "plain"), submitButton("Schedule deletion", "danger")],
    async submit() {
      await call("kms:ScheduleKeyDeletion", request());
      navigate(href(["keys", key.KeyId]));
      flash(`Scheduled the deletion of key ${name}.`);
    },
  });
}

// Shows the difference between an edited policy and the stored one, and saves it unless that has changed again.

import { call } from "../api/client.js";
import { navigate } from "../app/router.js";
import { note, notice } from "../ui/content.js";
import { confirmChange } from "../ui/dialog.js";
import { diff } from "../ui/diff.js";
import { parseJsonInput } from "../ui/form.js";
import { indentJson } from "../ui/format.js";
import { InputError } from "../ui/problem.js";

/** Warns of mistyped actions. A failed check must not keep a policy from being saved. @param {string} policy */
export async function unknownActions(policy) {
  try {
    const { Warnings } = await call("strongroom:CheckPolicy", { Policy: policy });
    return Warnings.length > 0 && notice("warning", "This policy has unknown actions", Warnings.join(" · "));
  } catch {
    return note("The names of the actions could not be checked.");
  }
}

/**
 * @param {object} options
 * @param {string} options.subject Such as "key policy".
 * @param {string} options.opened The policy when the editor was opened; empty for a new one.
 * @param {string} options.edited
 * @param {() => Promise<string>} options.read Reads the stored policy, which is empty if there is none.
 * @param {Change} options.change
 * @param {string} options.back The address to open afterwards.
 * @param {Child} [options.warning]
 * @param {() => Promise<string | void>} [options.send] Sends the change itself, and can return a warning.
 */
export async function reviewPolicy({ subject, opened, edited, read, change, back, warning, send }) {
  parseJsonInput("policy", edited);
  const stored = await read();
  if (indentJson(stored) === indentJson(edited)) {
    throw new InputError("There are no changes", `This is already the stored ${subject}.`);
  }
  const conflict = opened ? "Someone else has changed this policy" : "A policy with this name exists";
  confirmChange({
    title: `Review changes to the ${subject}`,
    content: [
      stored !== opened && notice("warning", conflict, "Saving replaces it, as shown below."),
      warning,
      await unknownActions(edited),
      diff(indentJson(stored), indentJson(edited)),
    ],
    confirm: "Save changes",
    async check() {
      if ((await read()) !== stored) {
        throw new InputError("The policy has just been changed", "Cancel, and review your changes again.");
      }
    },
    changes: () => [change],
    send,
    success: `Saved the ${subject}.`,
    then: () => navigate(back),
  });
}

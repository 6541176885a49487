// Stores a new version of a secret or a parameter. The value never appears in an address or in a command.

import { FileArgument } from "../../api/cli.js";
import { call } from "../../api/client.js";
import { navigate, route } from "../../app/router.js";
import { button, linkButton, submitButton } from "../../ui/buttons.js";
import { note, notice, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { diff } from "../../ui/diff.js";
import { fill, h } from "../../ui/dom.js";
import { flash } from "../../ui/flash.js";
import { form, protectInput } from "../../ui/form.js";
import { indentJson } from "../../ui/format.js";
import { InputError, problem } from "../../ui/problem.js";
import { valueEditor } from "./editor.js";
import { mayRead } from "./value.js";

/**
 * @typedef {object} Editable A secret or a parameter, as it was last described.
 * @property {ValueKind} kind
 * @property {string} address Its page.
 * @property {string | undefined} version The current version, if it has one.
 * @property {() => Child} summary What the user should know before saving.
 * @property {(version?: string) => Promise<StoredValue>} read Reads that version or a later one.
 * @property {(value: string | FileArgument) => Change} write
 * @property {() => Promise<Editable>} describe
 */

export const VALUE_FILE = new FileArgument("value.txt", "file");

/** Reads the value only when the user asks. @param {Editable} item */
export function versionEditor(item) {
  const content = h("div", { class: "narrow" });
  const feedback = h("div");
  /** @param {StoredValue} [opened] */
  function edit(opened) {
    fill(content, protectInput(editForm(item, opened)));
    content.querySelector("textarea")?.focus();
  }
  async function load() {
    content.ariaBusy = "true";
    await item.read().then(
      (opened) => feedback.isConnected && edit(opened),
      (error) => fill(feedback, problem(error)),
    );
    content.ariaBusy = null;
  }
  const choice = panel(
    {
      title: `${item.kind} value`,
      description: "Saving creates a new version. You can return to the current one later.",
    },
    mayRead(item.kind) && note("Loading the current value shows it on the screen, and the audit log records it."),
    h(
      "div",
      { class: "actions" },
      mayRead(item.kind) && button("Load current value", load, "primary"),
      button("Replace without reading", () => edit()),
    ),
    feedback,
  );
  fill(content, item.version ? choice : protectInput(editForm(item)));
  return content;
}

/**
 * @param {Editable} item
 * @param {StoredValue} [opened] Absent if the user replaces the value without reading it.
 */
function editForm(item, opened) {
  const [noun, { region }] = [item.kind.toLowerCase(), route()];
  const value = valueEditor(item.kind, opened?.text ?? "");
  const summary = h("div", { class: "stack" });
  function showSummary() {
    fill(summary, item.summary());
    summary.hidden = !summary.hasChildNodes();
  }
  showSummary();
  const comparison = h("div", { class: "stack", tabindex: -1, hidden: true });
  /** The version that the user knows they are replacing. @type {Partial<StoredValue>} */
  let known = opened ?? { version: item.version };

  /** @param {string | undefined} version */
  async function acknowledge(version) {
    const theirs = opened && (await item.read(version));
    fill(
      comparison,
      notice("warning", "Saving now replaces their version", "It stays available as the previous version."),
      theirs && diff(indentJson(theirs.text ?? "(binary value)"), indentJson(value.value())),
    );
    showSummary();
    known = theirs ?? { version };
  }

  /** @param {string | undefined} current */
  function conflict(current) {
    const action = button(opened ? "Compare with their version" : "Replace it anyway", async () => {
      await acknowledge(current).catch((error) => fill(comparison, problem(error)));
      comparison.hidden = false;
      comparison.focus();
      if (known.version === current) action.closest(".notice")?.remove();
    });
    comparison.hidden = true;
    const message = "A person or a program stored another version while you were editing. Nothing was saved.";
    return new InputError(`Someone else has changed this ${noun}`, message, action);
  }

  return form({
    content: [
      opened?.base64 && notice("warning", "The current value is binary", "Saving replaces it with text."),
      summary,
      value.element,
      commandPreview(() => [item.write(VALUE_FILE)]),
      comparison,
    ],
    actions: [linkButton("Cancel", item.address, "plain"), submitButton("Save")],
    async submit() {
      const text = value.value();
      item = await item.describe();
      if (item.version !== known.version) throw conflict(item.version);
      if (text === known.text) throw new InputError("There are no changes", `The ${noun} already has this value.`);
      const { operation, input } = item.write(text);
      await call(operation, input, region);
      navigate(item.address);
      flash("Saved a new version.");
    },
  });
}

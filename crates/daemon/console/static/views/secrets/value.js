// The value of a secret or a parameter. It is requested only when the user asks, and leaves the page after 30 seconds.

import { may } from "../../app/own-access.js";
import { button } from "../../ui/buttons.js";
import { codeBlock, copyable, disclosure, note, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { problem } from "../../ui/problem.js";
import { table } from "../../ui/table.js";
import { parseFields, plainValue } from "./fields.js";

const REVEAL_SECONDS = 30;
const READ_ACTIONS = { Secret: "secretsmanager:GetSecretValue", Parameter: "ssm:GetParameter" };

/** Returns whether the person may read the value on this page, with the use of its key. @param {ValueKind} kind */
export const mayRead = (kind) => may(READ_ACTIONS[kind]);

/**
 * @param {ValueKind} kind
 * @param {() => Promise<StoredValue>} read
 */
export function valuePanel(kind, read) {
  const subject = `${kind.toLowerCase()} value`;
  if (!mayRead(kind)) {
    const needs = `To read it, you need ${READ_ACTIONS[kind]}, and kms:Decrypt on the key that encrypts it.`;
    return panel({ title: `${kind} value` }, note(needs));
  }
  const content = h("div", { class: "stack" });
  const feedback = h("div", { role: "status", class: "stack" });
  const toggle = button("", () => (timer ? hide() : withValue(reveal)));
  const copy = button("Copy", () =>
    withValue(async (text) => {
      await navigator.clipboard.writeText(text);
      fill(feedback, note("Copied the value to the clipboard."));
    }),
  );
  let timer = 0;
  let isReading = false;

  /** @param {(text: string, isBinary: boolean) => unknown} use */
  async function withValue(use) {
    if (isReading) return;
    isReading = true;
    fill(feedback);
    try {
      const { text, base64 = "" } = await read();
      await use(text ?? base64, text === undefined);
    } catch (error) {
      fill(feedback, problem(error));
    }
    isReading = false;
  }

  /** @type {(text: string, isBinary: boolean) => void} */
  function reveal(text, isBinary) {
    fill(
      content,
      isBinary ? codeBlock(subject, text) : textValue(subject, text),
      note(
        isBinary && "This value is binary, shown in Base64. ",
        `It is hidden again after ${REVEAL_SECONDS} seconds.`,
      ),
    );
    fill(toggle, "Hide");
    timer = setTimeout(hide, REVEAL_SECONDS * 1000);
  }

  function hide() {
    clearTimeout(timer);
    timer = 0;
    fill(content, h("p", { class: "concealed" }, icon("lock"), "The value is hidden."));
    fill(toggle, "Reveal");
  }

  hide();
  return panel(
    {
      title: `${kind} value`,
      description: "Each time you reveal or copy the value, the audit log records it.",
      actions: [copy, toggle],
    },
    content,
    feedback,
  );
}

/**
 * Shows a JSON object as fields, each without its JSON escapes.
 * @param {string} subject
 * @param {string} text
 */
function textValue(subject, text) {
  const [fields, whole] = [parseFields(text), codeBlock(subject, text)];
  if (!fields?.length) return whole;
  const list = table(
    "Fields",
    [
      ["Field", (field) => field.name],
      ["Value", (field) => copyable(field.name, plainValue(field)), "verbatim"],
    ],
    fields,
  );
  return [list, disclosure("Show as text", whole)];
}

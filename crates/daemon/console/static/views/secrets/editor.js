// Edits a value as fields or as text. Whatever the user does not edit keeps its exact characters.

import { button, iconButton } from "../../ui/buttons.js";
import { notice, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { editor, field, input, select, showError, validate } from "../../ui/fields.js";
import { parseJsonInput } from "../../ui/form.js";
import { formatFields, isJson, isText, parseFields, plainValue } from "./fields.js";

/** @typedef {import("./fields.js").Field} Field */

const NOT_FIELDS = "Only a JSON object without repeated names can be edited as fields.";

/**
 * @param {ValueKind} kind
 * @param {string} initial
 */
export function valueEditor(kind, initial) {
  const content = h("div", { class: "stack" });
  const toggle = h("button", { type: "button", class: "button" });
  const wasObject = isJson(initial) && initial.trimStart().startsWith("{");
  let value = () => initial;

  /** @param {string} text */
  function showText(text) {
    const control = editor(text, 10);
    const shown = control.value;
    const current = () => (control.value === shown ? text : control.value);
    // Broken JSON is valid text, but no application that read this secret's fields could read it.
    // A new value can be a password that starts with a brace, so it counts as JSON only if a name follows.
    const mustBeJson = () => (initial ? wasObject && /^\s*\{/.test(current()) : /^\s*\{\s*"/.test(current()));
    fill(content, carriageReturnNotice([text]), field("Text", control));
    fill(toggle, "Edit as fields");
    value = () => {
      if (mustBeJson()) parseJsonInput("value", current());
      return current();
    };
    toggle.onclick = () => showFields(current()) || showError(control, NOT_FIELDS);
  }

  /** Returns false if the text has no fields. @param {string} text */
  function showFields(text) {
    const fields = text ? parseFields(text) : [];
    if (!fields) return false;
    const list = fieldList(fields);
    const current = () => (formatFields(list.value()) === formatFields(fields) ? text : formatFields(list.value()));
    fill(content, carriageReturnNotice(fields.map(plainValue)), list.element);
    fill(toggle, "Edit as text");
    value = () => current() || "{}";
    toggle.onclick = () => (list.value().length === 0 || validate(content)) && showText(current());
    return true;
  }

  // Most parameters hold a single value.
  if ((kind === "Parameter" && !initial) || !showFields(initial)) showText(initial);
  return { element: panel({ title: `${kind} value`, actions: toggle }, content), value: () => value() };
}

/** Browsers replace carriage returns in a text area. @param {string[]} values */
function carriageReturnNotice(values) {
  return (
    values.some((value) => value.includes("\r")) &&
    notice("warning", "This value contains carriage returns", "In any text that you edit, they become line feeds.")
  );
}

/** @param {Field[]} initial */
function fieldList(initial) {
  /** @type {Set<ReturnType<typeof fieldRow>>} */
  const rows = new Set();
  const list = h("div", { oninput: checkNames });
  function checkNames() {
    const names = [...rows].map((row) => row.value().name);
    [...rows].forEach(({ name }, index) =>
      name.setCustomValidity(names.indexOf(names[index]) < index ? "Another field has this name." : ""),
    );
  }
  /** @param {Field} [stored] */
  function add(stored) {
    const row = fieldRow(stored, () => {
      rows.delete(row);
      row.element.remove();
      addButton.focus();
      list.dispatchEvent(new Event("input", { bubbles: true }));
    });
    rows.add(row);
    list.append(row.element);
    return row.name;
  }
  const addButton = button("Add field", () => add().focus());
  initial.forEach(add);
  if (initial.length === 0) add();
  return {
    element: h("div", {}, list, addButton),
    value: () => [...rows].filter((row) => !row.isBlank()).map((row) => row.value()),
  };
}

/**
 * @param {Field | undefined} stored
 * @param {() => void} onRemove
 */
function fieldRow(stored, onRemove) {
  const name = input({ value: stored?.name, required: stored?.name !== "" });
  const text = h("textarea", { class: "mono", rows: 1, spellcheck: "false" }, stored && plainValue(stored));
  const type = select(
    [
      ["text", "Text"],
      ["json", "JSON"],
    ],
    stored && !isText(stored) ? "json" : "text",
  );
  const shown = { name: name.value, text: text.value, type: type.value };
  function oninput() {
    const isValid = type.value === "text" || isJson(text.value);
    text.setCustomValidity(isValid ? "" : "Enter JSON, such as 5432 or true, or choose the type Text.");
  }
  /** @returns {Field} */
  function value() {
    const isUnchanged = text.value === shown.text && type.value === shown.type;
    const json = type.value === "text" ? JSON.stringify(text.value) : text.value.trim();
    return {
      name: stored && name.value === shown.name ? stored.name : name.value,
      json: stored && isUnchanged ? stored.json : json,
    };
  }
  const element = h(
    "div",
    { class: "pair typed", oninput },
    field("Field name", name),
    field("Field value", text),
    field("Type", type),
    iconButton("close", "Remove field", onRemove),
  );
  return { element, name, value, isBlank: () => !stored && !name.value && !text.value };
}

// Form controls with labels, hints and inline validation.

import { button, iconButton } from "./buttons.js";
import { fill, h, uniqueId } from "./dom.js";

/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Control */

/**
 * @param {import("./dom.js").Attributes} [attributes] `data-invalid` is the message for a value that is not valid.
 */
export function input(attributes = {}) {
  return h("input", { type: "text", autocomplete: "off", spellcheck: "false", ...attributes });
}

/**
 * @param {number} value
 * @param {number} min
 * @param {number} max
 */
export function integerInput(value, min, max) {
  return input({
    type: "number",
    value,
    min,
    max,
    required: true,
    "data-invalid": `Enter a whole number from ${min} to ${max}.`,
  });
}

/** @param {string} text */
export function editor(text, rows = 22) {
  return h("textarea", { class: "mono", rows, spellcheck: "false", required: true }, text);
}

/**
 * @param {[value: string, label: string][]} options
 * @param {string} [selected]
 */
export function select(options, selected) {
  const control = h("select");
  setOptions(control, options, selected);
  return control;
}

/**
 * @param {HTMLSelectElement} control
 * @param {[value: string, label: string][]} options
 */
export function setOptions(control, options, selected = control.value) {
  fill(
    control,
    options.map(([value, label]) => h("option", { value, selected: value === selected }, label)),
  );
}

/**
 * @param {string[]} values
 * @returns {[string, string][]}
 */
export const plainOptions = (values) => values.map((value) => [value, value]);

/**
 * @param {Child} label
 * @param {Control} control
 * @param {Child} [hint]
 */
export function field(label, control, hint) {
  const id = (control.id = uniqueId());
  control.setAttribute("aria-describedby", `${hint ? `${id}-hint ` : ""}${id}-error`);
  control.addEventListener("input", () => showError(control, ""));
  return h(
    "div",
    { class: "field" },
    h("label", { for: id }, label),
    hint && h("p", { id: `${id}-hint`, class: "hint" }, hint),
    control,
    h("p", { id: `${id}-error`, class: "field-error", "aria-live": "polite" }),
  );
}

/**
 * A field that is valid only when the user has typed `name`.
 * @param {string} label
 * @param {string} name
 */
export function confirmationField(label, name) {
  const control = input();
  const check = () => control.setCustomValidity(control.value.trim() === name ? "" : `Type ${name} to confirm.`);
  control.addEventListener("input", check);
  check();
  return field(label, control, ["Type ", h("strong", {}, name), "."]);
}

/** @param {string} label */
export const optionalLabel = (label) => [label, h("i", {}, " – optional")];

/**
 * Shows a message below a control that `field` has labelled, or clears it.
 * @param {Control} control
 * @param {string} message
 */
export function showError(control, message) {
  control.ariaInvalid = message ? "true" : null;
  const target = document.getElementById(`${control.id}-error`);
  if (target) fill(target, message);
}

/**
 * Validates the controls in `container` that are not hidden, and focuses the first that is not valid.
 * @param {Element} container
 */
export function validate(container) {
  const controls = /** @type {Control[]} */ ([...container.querySelectorAll("input, select, textarea")]);
  const invalid = controls.filter((control) => !control.closest("[hidden]") && !control.checkValidity());
  for (const control of invalid) {
    const { customError, valueMissing } = control.validity;
    const message = control.dataset.invalid ?? (valueMissing ? "This field is required." : control.validationMessage);
    showError(control, customError ? control.validationMessage : message);
    control.closest("details")?.setAttribute("open", "");
  }
  invalid[0]?.focus();
  return invalid.length === 0;
}

/**
 * @param {Child} label
 * @param {import("./dom.js").Attributes} [attributes]
 */
export function checkbox(label, attributes = {}) {
  const id = uniqueId();
  const control = h("input", { id, type: "checkbox", "aria-describedby": `${id}-error`, ...attributes });
  control.addEventListener("input", () => showError(control, ""));
  const error = h("p", { id: `${id}-error`, class: "field-error" });
  return { control, element: h("div", {}, h("label", { class: "checkbox" }, control, h("span", {}, label)), error) };
}

/**
 * Radio buttons as tiles. `setChoices` keeps the selection if it is still offered, and otherwise selects the first.
 * @param {string} legend
 * @param {[value: string, label: string, description: string][]} initial
 */
export function tiles(legend, initial) {
  const name = uniqueId();
  const list = h("div", { class: "tiles" });
  const value = () => /** @type {HTMLInputElement | null} */ (list.querySelector(":checked"))?.value ?? "";
  /** @param {typeof initial} choices */
  function setChoices(choices) {
    const selected = (choices.find(([choice]) => choice === value()) ?? choices[0])[0];
    fill(
      list,
      choices.map(([choice, label, description]) => {
        const id = uniqueId();
        const names = { "aria-labelledby": id, "aria-describedby": `${id}-hint` };
        return h(
          "label",
          {},
          h("input", { type: "radio", name, value: choice, checked: choice === selected, ...names }),
          h("strong", { id }, label),
          h("span", { id: `${id}-hint`, class: "hint" }, description),
        );
      }),
    );
  }
  setChoices(initial);
  return { element: h("fieldset", {}, h("legend", {}, legend), list), value, setChoices };
}

/**
 * Rows of keys and values, such as tags.
 * @param {[key: string, value: string]} labels
 * @param {string} addLabel
 * @param {[string, string][]} [initial]
 */
export function pairEditor([keyLabel, valueLabel], addLabel, initial = []) {
  /** @type {Set<HTMLInputElement[]>} */
  const rows = new Set();
  const list = h("div", { class: "pairs" });
  /** @param {[string, string]} pair */
  function add([key, value]) {
    const inputs = [input({ value: key, required: true }), input({ value })];
    const remove = iconButton("close", `Remove ${keyLabel.toLowerCase()} and value`, () => {
      rows.delete(inputs);
      row.remove();
      addButton.focus();
      list.dispatchEvent(new Event("input", { bubbles: true }));
    });
    const row = h("div", { class: "pair" }, field(keyLabel, inputs[0]), field(valueLabel, inputs[1]), remove);
    rows.add(inputs);
    list.append(row);
    return inputs[0];
  }
  const addButton = button(addLabel, () => add(["", ""]).focus());
  initial.forEach(add);
  return {
    element: h("div", {}, list, addButton),
    /** @returns {[string, string][]} */
    value: () => [...rows].map(([key, value]) => [key.value, value.value]),
  };
}

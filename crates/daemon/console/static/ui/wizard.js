// A form in steps. All steps stay in the page, so going back loses nothing.

import { button, linkButton, submitButton } from "./buttons.js";
import { panel } from "./content.js";
import { fill, h } from "./dom.js";
import { form, protectInput } from "./form.js";

/**
 * @typedef {object} Step
 * @property {string} title
 * @property {Child} content
 * @property {() => void} [onEnter]
 * @property {() => Promise<boolean>} [canLeave] Runs before the next step. It may also throw.
 */

/**
 * @param {Step[]} steps
 * @param {string} cancelHref
 * @param {() => Promise<void>} finish
 */
export function wizard(steps, cancelHref, finish) {
  const panels = steps.map((step) => panel({ title: step.title }, step.content));
  const markers = steps.map(({ title }) => h("li", {}, h("span", {}, title)));
  const previous = button("Previous", () => content.ariaBusy || goTo(current - 1));
  const next = submitButton("Next");
  const content = form({
    content: panels,
    actions: [linkButton("Cancel", cancelHref, "plain"), previous, next],
    submit,
  });
  let current = 0;

  async function submit() {
    if (current === steps.length - 1) await finish();
    else if ((await steps[current].canLeave?.()) ?? true) goTo(current + 1);
  }

  /** @param {number} index */
  function goTo(index) {
    current = index;
    steps[index].onEnter?.();
    panels.forEach((element, position) => (element.hidden = position !== index));
    markers.forEach((marker, position) => {
      marker.ariaCurrent = position === index ? "step" : null;
      marker.classList.toggle("done", position < index);
    });
    previous.hidden = index === 0;
    fill(next, index === steps.length - 1 ? "Finish" : "Next");
    const heading = panels[index].querySelector("h2");
    heading?.setAttribute("tabindex", "-1");
    heading?.focus();
  }

  goTo(0);
  return {
    element: h(
      "div",
      { class: "wizard" },
      h("ol", { class: "steps", "aria-label": "Steps" }, markers),
      protectInput(content),
    ),
    goTo,
  };
}

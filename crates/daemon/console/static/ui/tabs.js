// Tabs. The selected tab is kept in the address, and a tab loads its content when it is selected.

import { parameter, setParameters } from "../app/router.js";
import { h, uniqueId } from "./dom.js";
import { slot } from "./loading.js";

/** @typedef {[name: string, label: string, content: () => Child | Promise<Child>]} Tab */

/** @param {(Tab | false | undefined)[]} offered */
export function tabs(...offered) {
  const list = offered.filter((tab) => Array.isArray(tab));
  if (list.length === 0) return undefined;
  const { element: panel, show } = slot();
  Object.assign(panel, { id: uniqueId(), role: "tabpanel" });
  const buttons = list.map(([name, label], index) => {
    const onclick = () => {
      setParameters({ tab: index > 0 ? name : undefined, search: undefined });
      select(index);
    };
    return h("button", { type: "button", role: "tab", id: uniqueId(), "aria-controls": panel.id, onclick }, label);
  });

  /** @param {number} selected */
  function select(selected) {
    buttons.forEach((tab, index) =>
      Object.assign(tab, { ariaSelected: String(index === selected), tabIndex: index === selected ? 0 : -1 }),
    );
    panel.setAttribute("aria-labelledby", buttons[selected].id);
    show(list[selected][2]);
  }

  /** @param {KeyboardEvent} event */
  function onkeydown(event) {
    const current = buttons.findIndex((tab) => tab === event.target);
    const target = { ArrowLeft: current - 1, ArrowRight: (current + 1) % buttons.length, Home: 0, End: -1 }[event.key];
    if (target === undefined || event.altKey) return;
    event.preventDefault();
    buttons.at(target)?.focus();
    buttons.at(target)?.click();
  }

  select(
    Math.max(
      0,
      list.findIndex(([name]) => name === parameter("tab")),
    ),
  );
  return h("div", { class: "tabs" }, h("div", { role: "tablist", "aria-label": "Details", onkeydown }, buttons), panel);
}

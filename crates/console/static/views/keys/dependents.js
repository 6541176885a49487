// Shows what depends on a key. A check that fails is never taken for an all-clear.

import { call } from "../../api/client.js";
import { resourceHref } from "../../app/links.js";
import { href } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { chips, lines, muted, note, notice, panel, properties } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { lazy, loaded } from "../../ui/loading.js";
import { listAliases, shortAlias } from "./key.js";

const NAMES_MAX = 10;

/** @param {Key} key */
const find = (key) => call("strongroom:ListKeyDependents", { KeyId: key.Arn });

/**
 * Returns the list of dependents, and the warning about them.
 * @param {Key} key
 */
export function dependents(key) {
  const found = find(key);
  const aliases = lazy(listAliases(key.Arn).then((all) => some(all.map((alias) => shortAlias(alias.AliasName)))));
  async function list() {
    const { Dependents, IncompleteReasons, NotChecked } = await found;
    /** @type {[string, Child][]} */
    const rows = Dependents.map((group) => [group.Title, resources(key, group)]);
    if (rows.length === 0) rows.push(["Resources", IncompleteReasons.length > 0 ? "Unknown" : "None found"]);
    return h("div", { class: "stack" }, properties(["Aliases", aliases], ...rows), note(NotChecked));
  }
  return {
    warning: dependentsWarning(key, found),
    panel: panel({ title: "What depends on this key" }, loaded(list)),
  };
}

/**
 * Returns a warning that appears if the key has dependents, or may have some.
 * @param {Key} key
 */
export function dependentsWarning(key, found = find(key)) {
  const element = h("div", { class: "stack", role: "status", hidden: true });
  /** @param {HTMLElement} content */
  function show(content) {
    element.hidden = false;
    element.append(content);
  }
  /** @param {string[]} reasons */
  const showGaps = (reasons) =>
    show(
      notice("warning", "Some resources could not be checked", lines(["They might depend on this key.", ...reasons])),
    );
  /** @param {DependentGroup} group */
  const item = ({ Title, Count, Consequence }) => h("li", {}, h("strong", {}, `${Title} (${Count}). `), Consequence);
  found.then(
    ({ Dependents, IncompleteReasons }) => {
      if (Dependents.length > 0) {
        show(notice("danger", "Other resources depend on this key", "Without it:", h("ul", {}, Dependents.map(item))));
      }
      if (IncompleteReasons.length > 0) showGaps(IncompleteReasons);
    },
    () => showGaps([]),
  );
  return element;
}

/**
 * @param {Key} key
 * @param {DependentGroup} group
 */
function resources(key, { Type, Resources, Count }) {
  const own = Type === "grant" && href(["keys", key.KeyId], { tab: "grants" });
  const items = Resources.map(({ Name, Arn, Note }) => {
    const address = Arn === key.Arn ? own : resourceHref(Arn);
    const label = Note ? `${Name} (${Note})` : Name;
    return address ? link(label, address) : label;
  });
  return some(items, Count);
}

/** @param {Child[]} items */
function some(items, count = items.length) {
  if (count === 0) return "None";
  return [chips(items.slice(0, NAMES_MAX)), count > NAMES_MAX && muted(` and ${count - NAMES_MAX} more`)];
}

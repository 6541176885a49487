// Asks what becomes of the permissions that an owner shared, before a change ends that ownership.

import { guardedRequest, sendChange } from "../api/changes.js";
import { call } from "../api/client.js";
import { hasCode } from "../api/error.js";
import { notice } from "./content.js";
import { fill, h } from "./dom.js";
import { field, input, select } from "./fields.js";
import { InputError } from "./problem.js";

/** Returns the fields of that choice, which stay hidden until there are such permissions. */
export function sharesChoice() {
  const action = select([
    ["", "Choose"],
    ["revoke", "Revoke them"],
    ["hand-over", "Hand them to another owner"],
  ]);
  action.required = true;
  const successor = input({ required: true });
  const hint = "A user or role that has these levels, and Share.";
  const successorField = h("div", { hidden: true }, field("New owner", successor, hint));
  action.addEventListener("change", () => (successorField.hidden = action.value !== "hand-over"));
  const actionField = field("Shared permissions", action);
  const element = h("div", { class: "stack", hidden: true });

  /** @param {HeldPermission[]} [orphans] */
  function show(orphans = []) {
    if (orphans.length === 0) return;
    const rows = orphans.map((held) => `${held.Holder}: ${held.Type} ${held.Name} (${held.Level})`);
    fill(element, notice("warning", "These shared permissions lose their owner", ...rows), actionField, successorField);
    element.hidden = false;
  }

  /** Returns the member `Shares` of a request. */
  function value() {
    if (action.value === "") return undefined;
    return action.value === "revoke" ? { Revoke: true } : { HandOverTo: successor.value.trim() };
  }

  /**
   * Sends `change` with the choice. If the server refuses it for lack of one, this asks for it.
   * @param {Change} change
   * @param {string} region
   */
  async function send(change, region) {
    const [Shares, request] = [value(), guardedRequest(change)];
    try {
      return await sendChange(change, { region, Shares });
    } catch (error) {
      if (Shares || !request || !hasCode(error, /^Conflict/)) throw error;
      const plan = await call("strongroom:ApplyIamChange", { ...request, DryRun: true }, region).catch(() => undefined);
      if (!plan?.Orphaned) throw error;
      show(plan.Orphaned);
      throw new InputError("Nothing was changed", "Choose what becomes of the shared permissions, and confirm again.");
    }
  }

  return { element, show, value, send };
}

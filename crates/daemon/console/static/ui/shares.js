// Asks what becomes of the permissions that an owner shared, before a change ends that ownership.

import { call } from "../api/client.js";
import { optional } from "../api/error.js";
import { awaitsUpgrade } from "../api/sessions.js";
import { notice } from "./content.js";
import { fill, h } from "./dom.js";
import { field, input, select } from "./fields.js";
import { InputError } from "./problem.js";

const ACCESS_POLICY = "strongroom-access";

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
   * Applies the choice before `change`, a call of IAM, which would leave the permissions. Throws if one is needed.
   * @param {Change} change
   */
  async function settle(change) {
    const loss = lossOf(change);
    if (!loss) return;
    const Shares = value();
    const response = call("strongroom:SettleShares", { ...loss, Shares, DryRun: !Shares });
    // Without a choice, IAM's own denial says more.
    const answer = await (Shares ? response : optional(response, /^AccessDenied/)).catch((error) => {
      if (Shares || !awaitsUpgrade(error)) throw error;
    });
    if (!answer?.Orphaned) return;
    show(answer.Orphaned);
    throw new InputError("Nothing was changed", "Choose what becomes of the shared permissions, and confirm again.");
  }

  return { element, show, value, settle };
}

/**
 * Describes a call of IAM for SettleShares, if it can end an ownership.
 * @param {Change} change
 */
function lossOf({ operation, input: request }) {
  if (operation === "iam:RemoveUserFromGroup") {
    return { Principal: `user/${request.UserName}`, Group: request.GroupName };
  }
  const [, kind, policy] = /^iam:(?:Delete|Put)(User|Group|Role)(Policy)?$/.exec(operation) ?? [];
  if (!kind || (policy && String(request.PolicyName).toLowerCase() !== ACCESS_POLICY)) return undefined;
  // IAM deletes only an empty group.
  if (!policy && kind === "Group") return undefined;
  return { Principal: `${kind.toLowerCase()}/${request[`${kind}Name`]}`, PolicyOnly: Boolean(policy) };
}

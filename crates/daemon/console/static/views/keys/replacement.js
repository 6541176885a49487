// Replaces a key with the steps of `strongroom key replace`. The server plans and does the work, and this shows its
// findings. Only the last response of a series can show a plan or a success.

import { call } from "../../api/client.js";
import { ApiError } from "../../api/error.js";
import { arnLink } from "../../app/links.js";
import { href, parameter, route, setParameters } from "../../app/router.js";
import { button, link, linkButton, submitButton } from "../../ui/buttons.js";
import { copyable, disclosure, note, notice, page, panel, properties, withCode } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { checkbox } from "../../ui/fields.js";
import { failureArea } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { count, number } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { keyParents, loadKey } from "./key.js";

/** A person must see all of the access and all callers, but not every failure of the same cause. */
const PROBLEMS_SHOWN_MAX = 20;

/**
 * @typedef {object} Replacement
 * @property {Key} key The key to replace.
 * @property {string} name
 * @property {string} region
 * @property {boolean} isCompromised
 * @property {HTMLElement} view Holds the current step.
 */

/** The responses of a dry run, or of the replacement itself, together. */
class Outcome {
  /** By their text, because responses can repeat them. @type {Map<string, ReplacementFinding>} */
  #findings = new Map();
  /** @type {string | undefined} */
  successorArn;
  /** @type {string | undefined} */
  accessDigest;
  moved = 0;

  /** @param {Responses["strongroom:ReplaceKey"]} response */
  add({ SuccessorArn, AccessDigest, Findings, Moved }) {
    this.successorArn = SuccessorArn;
    this.accessDigest = AccessDigest ?? this.accessDigest;
    this.moved += Moved;
    for (const finding of Findings) {
      if (!this.#findings.has(finding.Text)) this.#findings.set(finding.Text, finding);
    }
  }

  /** @param {ReplacementFinding["Type"]} type */
  findings(type) {
    return [...this.#findings.values()].filter(({ Type }) => Type === type);
  }
}

/** @param {string} reference */
export async function replacementPage(reference) {
  const { key, name } = await loadKey(reference);
  const view = h("div", { class: "stack narrow" });
  const isCompromised = parameter("compromised") === "true";
  fill(view, choiceForm({ key, name, region: route().region, isCompromised, view }));
  return page(
    {
      title: "Replace key",
      // The alias is about to name the new key.
      parents: keyParents({ key, name: key.KeyId }),
      description: "Moves the users, aliases and stored data of this key to a new key. No key is deleted.",
    },
    view,
  );
}

/**
 * Shows the next step. The pressed button leaves with the previous step, so the focus moves to the new heading.
 * @param {Replacement} replacement
 * @param {Child[]} content
 */
function show({ view }, ...content) {
  fill(view, content);
  if (!view.isConnected) return;
  const heading = view.querySelector("h2");
  heading?.setAttribute("tabindex", "-1");
  heading?.focus({ preventScroll: true });
  window.scrollTo(0, 0);
}

/**
 * Repeats the call until the server has finished, and adds each response to `outcome`.
 * @param {Replacement} replacement
 * @param {{ DryRun?: boolean, AccessDigest?: string }} input
 * @param {Outcome} outcome
 * @param {() => void} onResponse
 */
async function gather({ key, region, isCompromised, view }, input, outcome, onResponse) {
  /** @type {{ KeyId: string, Marker?: string }} */
  let position = { KeyId: key.Arn };
  do {
    if (!view.isConnected) throw new Error("The page was closed, or the session ended.");
    const response = await call("strongroom:ReplaceKey", { ...input, ...position, Compromised: isCompromised }, region);
    outcome.add(response);
    onResponse();
    position = { KeyId: response.KeyArn, Marker: response.NextMarker };
  } while (position.Marker);
}

/** @param {Replacement} replacement */
function choiceForm(replacement) {
  const { key, name } = replacement;
  const compromised = checkbox("This key may be compromised", { checked: replacement.isCompromised });
  return form({
    content: panel(
      { title: "Key to replace" },
      properties(["Key", name], ["ARN", copyable("ARN", key.Arn)]),
      compromised.element,
      note("A compromised key also stops encrypting, and you confirm its access before the new key gets it."),
    ),
    actions: [linkButton("Cancel", href(["keys", key.KeyId]), "plain"), submitButton("Show plan")],
    submit() {
      const isCompromised = compromised.control.checked;
      setParameters({ compromised: isCompromised ? "true" : undefined });
      makePlan({ ...replacement, isCompromised });
    },
  });
}

/** @param {Replacement} replacement */
async function makePlan(replacement) {
  const back = button("Back", () => show(replacement, choiceForm(replacement)), "plain");
  const progress = h("span", { role: "status" });
  const running = notice("info", "Checking the key, its data and your permissions", progress);
  running.ariaBusy = "true";
  show(replacement, panel({ title: "Making the plan", description: "This changes nothing." }, running));
  const plan = new Outcome();
  let parts = 0;
  try {
    await gather(replacement, { DryRun: true }, plan, () => fill(progress, `${count(++parts, "part")} checked`));
    show(replacement, planForm(replacement, plan, back));
  } catch (error) {
    // Without its operation, a lost dry run is not presented as a change that might have been made.
    const cause = error instanceof ApiError ? new ApiError({ ...error.details, operation: undefined }) : error;
    const retry = button("Retry", () => makePlan(replacement));
    show(replacement, panel({ title: "The plan could not be made" }, problem(cause, [retry, back])));
  }
}

/**
 * @param {Replacement} replacement
 * @param {Outcome} plan
 * @param {HTMLElement} back
 */
function planForm(replacement, plan, back) {
  const [obstacles, access, callers] = [
    plan.findings("obstacle"),
    plan.findings("access"),
    plan.findings("failing-caller"),
  ];
  const isBlocked = obstacles.length > 0;
  const confirmation = checkbox("The new key should get all of this access", {
    required: true,
    "data-invalid": "Confirm the access, or remove what was misused and make the plan again.",
  });
  const blocked = notice("danger", "The replacement cannot start", "Remove these obstacles, and check again.");
  blocked.role = "alert";
  return form({
    content: [
      isBlocked && panel({ title: "Obstacles" }, blocked, problemList(obstacles)),
      panel(
        { title: "Plan" },
        properties(["Key to replace", copyable("ARN", replacement.key.Arn)]),
        findingList(plan.findings("step")),
      ),
      access.length > 0 &&
        panel(
          { title: "Access", description: "The new key gets this access, besides that of policies for all keys." },
          findingList(access),
          !isBlocked && confirmation.element,
        ),
      // An obstacle can end a dry run before it has read the audit log.
      (callers.length > 0 || !isBlocked) &&
        panel(
          { title: "Callers that would fail" },
          findingList(callers) || note("The audit log shows no direct caller of KMS that would fail."),
        ),
      findingPanel("Left to you", plan.findings("remaining")),
      findingPanel("Notes", plan.findings("note")),
      !isBlocked &&
        note("The new key gets the same users, and the callers above fail if any are named. No key is deleted."),
    ],
    actions: [back, isBlocked ? submitButton("Check again") : submitButton("Replace key", "danger")],
    submit: () => void (isBlocked ? makePlan(replacement) : replace(replacement, plan)),
  });
}

/**
 * @param {Replacement} replacement
 * @param {Outcome} plan
 */
async function replace(replacement, plan) {
  const { key, region } = replacement;
  // If the address named an alias, a reload would offer to replace the new key.
  history.replaceState(null, "", href(["keys", key.KeyId, "replace"], Object.fromEntries(route().query), region));
  const result = new Outcome();
  const progress = h("span", { role: "status" }, movedText(result));
  const running = notice("warning", "Keep this page open until the replacement has finished", progress);
  running.ariaBusy = "true";
  running.dataset.leaveWarning =
    "The replacement stops if you leave, and some data stays under the former key. To continue it later, choose " +
    `“Replace key” on the page of key ${key.KeyId}.`;
  show(replacement, panel({ title: "Replacing the key" }, running));
  /** @type {Child} */
  let failure;
  try {
    await gather(replacement, { AccessDigest: plan.accessDigest }, result, () => fill(progress, movedText(result)));
  } catch (error) {
    failure = problem(error);
  }
  show(
    replacement,
    summary(replacement, result, failure),
    result.findings("unmoved").length > 0 && panel({ title: "Not moved" }, problemList(result.findings("unmoved"))),
    // Only the dry run reads the callers from the audit log.
    findingPanel("Left to you", [...plan.findings("remaining"), ...result.findings("remaining")]),
    findingPanel("Notes", result.findings("note")),
  );
}

/** @param {Outcome} outcome */
const movedText = ({ moved }) => `Values and objects moved: ${number(moved)}`;

/**
 * @param {Replacement} replacement
 * @param {Outcome} result
 * @param {Child} failure The error of the call that has stopped the replacement, if any.
 */
function summary(replacement, result, failure) {
  const { key } = replacement;
  const { successorArn, moved } = result;
  const facts = properties(
    ["Former key", arnLink(key.Arn)],
    // A lost response can be the one that would have named the new key.
    ["New key", successorArn ? arnLink(successorArn) : failure ? "Unknown" : "None"],
    ["Values and objects moved", failure ? (moved > 0 ? `At least ${number(moved)}` : "Unknown") : number(moved)],
  );
  const dependents = link("Review its dependents, and schedule its deletion", href(["keys", key.KeyId, "delete"]));
  if (failure || !successorArn || result.findings("unmoved").length > 0) {
    return panel(
      { title: failure ? "The replacement has stopped" : "Not everything has moved" },
      failure,
      notice(
        "danger",
        "Assume that the former key is still needed",
        "Remove the cause, and continue. You see the plan again first, and what has moved stays under the new key.",
        h(
          "div",
          { class: "actions" },
          button("Continue", () => makePlan(replacement), "primary"),
          linkButton("Show dependents", href(["keys", key.KeyId, "delete"])),
        ),
      ),
      facts,
    );
  }
  return panel(
    { title: "The key was replaced" },
    // As in a flash, a change that has no copy is no plain success.
    notice(failureArea.hasChildNodes() ? "warning" : "success", "The new key has taken over", [
      "The former key still decrypts, and what is left to you can still need it. ",
      dependents,
      ".",
    ]),
    facts,
  );
}

/**
 * @param {string} title
 * @param {ReplacementFinding[]} findings
 */
const findingPanel = (title, findings) => findings.length > 0 && panel({ title }, findingList(findings));

/** @param {ReplacementFinding[]} findings */
function problemList(findings) {
  const more = findings.slice(PROBLEMS_SHOWN_MAX);
  return [
    findingList(findings.slice(0, PROBLEMS_SHOWN_MAX)),
    more.length > 0 && disclosure(`${number(more.length)} more`, findingList(more)),
  ];
}

/** @param {ReplacementFinding[]} findings */
function findingList(findings) {
  // The text quotes policies and names, in which a backtick is no markup.
  const items = findings.map(({ Text, NextStep }) => h("li", {}, Text, NextStep && note(withCode(NextStep))));
  return items.length > 0 && h("ul", { class: "findings" }, items);
}

// The rest of a key's Access tab: the access list of the key report, with the authorizer's decision for one request.

import { call } from "../../api/client.js";
import { isDenied } from "../../api/error.js";
import { mapPages, pages } from "../../api/pages.js";
import { resourceHref } from "../../app/links.js";
import { href, parameter } from "../../app/router.js";
import { button, link, linkButton, submitButton } from "../../ui/buttons.js";
import { chips, emptyState, note, notice, panel } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { searchableTable, selectFilter } from "../../ui/filters.js";
import { form } from "../../ui/form.js";
import { humanize } from "../../ui/format.js";
import { loaded } from "../../ui/loading.js";
import { table } from "../../ui/table.js";
import { cryptographicOperations } from "../keys/key.js";
import { contextEditor, decisionBadge, explanation, toContext } from "./explanation.js";

const COLUMNS_MAX = 4;
/** Each covers 100 principals. */
const REQUESTS_MAX = 12;
const ADMINISTRATION = ["PutKeyPolicy", "CreateGrant", "DisableKey", "ScheduleKeyDeletion"];

/** @param {Key} key */
export function whoCanUse(key) {
  const results = h("div");
  const contextSummary = h("div", { hidden: true });
  /** @type {[string, string][]} */
  let context = [];
  const groups = actionGroups(key);
  const actions = selectFilter(
    "Actions",
    "actions",
    Object.keys(groups).map((name) => [name, humanize(name)]),
    () => draw(actions),
  );
  const show = selectFilter(
    "Show",
    "show",
    [
      ["allowed", "Principals with access"],
      ["all", "All principals"],
    ],
    () => draw(show),
  );
  const edit = button("Request context", () =>
    editContext(context, (pairs) => {
      context = pairs;
      contextSummary.hidden = pairs.length === 0;
      fill(contextSummary, chips(pairs.map((pair) => pair.join(" = "))));
      draw(edit);
    }),
  );

  /** @param {HTMLElement} [origin] The control that keeps the focus. */
  function draw(origin) {
    fill(results, accessTable(key, groups[actions.value], toContext(context), [actions, show, edit]));
    origin?.focus();
  }

  draw();
  const description =
    "Decided by the authorizer, with IAM policies, grants, boundaries and guardrails. Choose a result to see why.";
  return [
    key.KeyState !== "Enabled" &&
      notice(
        "info",
        undefined,
        "These are permissions. In its current state, the key rejects cryptographic operations from everyone.",
      ),
    panel(
      {
        title: "Decisions by operation",
        description,
        actions: linkButton("Explain another call", href(["explain"], { resource: key.Arn })),
      },
      contextSummary,
      results,
    ),
    panel(
      {
        title: "Other principals",
        description:
          "Other accounts, services and single sessions that have access in some request, as in the key report.",
      },
      loaded(() => outsiders(key)),
    ),
  ];
}

/**
 * Returns the key's actions in groups that fit in a table.
 * @param {Key} key
 * @returns {Record<string, string[]>}
 */
function actionGroups(key) {
  const all = cryptographicOperations(key);
  if (all.length <= COLUMNS_MAX) return { CRYPTOGRAPHIC_OPERATIONS: all, ADMINISTRATION };
  const common = ["Encrypt", "Decrypt", "GenerateDataKey"];
  const others = all.filter((name) => !common.includes(name));
  return {
    CRYPTOGRAPHIC_OPERATIONS: common,
    REENCRYPTION: others.filter((name) => name.startsWith("ReEncrypt")),
    OTHER_DATA_KEYS: others.filter((name) => !name.startsWith("ReEncrypt")),
    ADMINISTRATION,
  };
}

/**
 * @param {Key} key
 * @param {string[]} operations The columns.
 * @param {ReturnType<typeof toContext>} Context
 * @param {Child} toolbar
 */
function accessTable(key, operations, Context, toolbar) {
  const Resource = key.Arn;
  // Any cryptographic operation is access to the key, even one that has no column.
  const others = operations === ADMINISTRATION ? [] : cryptographicOperations(key);
  const Actions = [...new Set([...operations, ...others])].map((name) => `kms:${name}`);
  /** @param {PrincipalAccess} principal */
  const isListed = ({ Results }) => parameter("show") === "all" || Results.length === 0 || Results.some(mightBeAllowed);
  /** @type {import("../../ui/table.js").Column<PrincipalAccess>[]} */
  const decisions = operations.map((name, index) => [
    name,
    (principal) =>
      decisionButton(principal, principal.Results[index], () =>
        explanation({ Principal: principal.Arn, Action: Actions[index], Resource, Context }),
      ),
  ]);
  return searchableTable({
    label: "Who can use this key",
    searchLabel: "Search principals",
    columns: [
      ["Principal", (principal) => [principalName(principal), otherAccess(principal.Results, operations.length)]],
      ["Type", (principal) => (principal.Type === "Root" ? "Account" : principal.Type), "nowrap"],
      ...decisions,
    ],
    source: () =>
      mapPages(
        pages("strongroom:ListAccess", { Resource, Actions, Context, Limit: 100 }, (page) => page.Principals),
        (page) =>
          page
            .filter(isListed)
            .sort((a, b) => Number(b.Type === "Root") - Number(a.Type === "Root") || a.Name.localeCompare(b.Name)),
      ),
    text: (principal) => principal.Arn,
    empty: () => emptyState("No principal has access", "No user or role in this account is allowed these actions."),
    toolbar,
    requestsMax: REQUESTS_MAX,
  }).element;
}

/** @param {Decision} result */
const mightBeAllowed = (result) => result.Allowed || result.Access !== "never";

/**
 * Names the access of a principal whose visible results show none.
 * @param {Decision[]} results
 * @param {number} visible
 */
function otherAccess(results, visible) {
  const actions = results.filter(mightBeAllowed).map(({ Action }) => Action.replace("kms:", ""));
  return (
    actions.length > 0 &&
    !results.slice(0, visible).some(mightBeAllowed) &&
    h("small", {}, `Only ${actions.join(", ")}`)
  );
}

/** Returns why a real request could have another result, if it could. @param {Decision} result */
function caveat({ Allowed, Access, DependsOn = [] }) {
  if (Access !== "conditional") return false;
  return !Allowed && DependsOn.includes("grant constraints") ? "Conditional grant" : "Depends on context";
}

/** @param {PrincipalAccess} principal */
function principalName({ Arn, Name, Type }) {
  const address = resourceHref(Arn);
  return Type === "Root" || !address ? "Root user" : link(Name, address);
}

/**
 * @param {PrincipalAccess} principal
 * @param {Decision | undefined} result Absent if the caller may not evaluate this principal.
 * @param {() => Promise<Child>} explain
 */
function decisionButton({ Name }, result, explain) {
  if (!result) return ["Unknown", h("small", {}, "You are not allowed to evaluate this principal")];
  /** @param {unknown} error */
  const reasonOnly = (error) => {
    if (!isDenied(error)) throw error;
    return [note(`Reason: ${result.Reason}.`), note("The statements need strongroom:ExplainAccess.")];
  };
  const open = () =>
    openDialog(`${result.Action} by ${Name}`, () =>
      h(
        "div",
        { class: "explanation" },
        loaded(() => explain().catch(reasonOnly)),
      ),
    );
  const subject = h("span", { class: "visually-hidden" }, `${result.Action} by ${Name}: `);
  return [
    h("button", { type: "button", class: "decision", onclick: open }, subject, decisionBadge(result)),
    h("small", {}, caveat(result)),
  ];
}

/**
 * @param {[string, string][]} current
 * @param {(pairs: [string, string][]) => void} apply
 */
function editContext(current, apply) {
  const editor = contextEditor(current);
  const dialog = openDialog("Request context", (close) =>
    form({
      content: [
        note(
          "Set the condition keys that a real request would have, such as kms:EncryptionContext:app or aws:SourceIp.",
        ),
        editor.element,
      ],
      actions: [button("Cancel", close, "plain"), submitButton("Apply")],
      submit() {
        dialog.close();
        apply(editor.value());
      },
    }),
  );
}

/** @param {Key} key */
async function outsiders(key) {
  const input = { Resource: key.Arn, Actions: ["kms:DescribeKey"], IncludeOthers: true, Limit: 1 };
  const { Others = [] } = await call("strongroom:ListAccess", input);
  return table(
    "Other principals",
    [
      ["Principal", (row) => (row.Principal === "*" ? "Everyone (*)" : row.Principal)],
      ["Actions", (row) => chips(row.Actions)],
      ["Depends on", (row) => row.DependsOn.join(", ")],
    ],
    Others,
    note("No other principal has access."),
  );
}

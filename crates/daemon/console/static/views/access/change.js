// Gives and removes access with the operations of `strongroom allow` and `strongroom revoke`. The server writes the
// policy, shows the change in a dry run, and asks the authorizer after it has saved it.

import { call } from "../../api/client.js";
import { ApiError, isOutcomeUnknown } from "../../api/error.js";
import { concatPages, mapPages, onePage, pages } from "../../api/pages.js";
import { session } from "../../api/worker.js";
import { may, ownAccess } from "../../app/own-access.js";
import { href, navigate, reload, route } from "../../app/router.js";
import { button, rowButton, submitButton } from "../../ui/buttons.js";
import { codeBlock, lines, note, notice, withCode } from "../../ui/content.js";
import { openDialog } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { checkbox, field, input, select, setOptions } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { DAY_SECONDS, duration } from "../../ui/format.js";
import { picker } from "../../ui/picker.js";
import { sharesChoice } from "../../ui/shares.js";
import { groupPages, rolePages, suggestions, userPages } from "../iam/directory.js";
import { secondsMax } from "./owner.js";
import { LEVELS, giverName, isPrefix, permissionText, regionOf, untilText } from "./permission.js";

/** @typedef {"strongroom:AllowAccess" | "strongroom:RevokeAccess"} Changing */
/** @typedef {{ confirm: string, confirmed: string, doubted: string }} Texts */
/**
 * @typedef {object} Asset
 * @property {AssetType} Type
 * @property {string} Name The ARN of a key, or a name or prefix.
 * @property {string} [secretName] If `Name` is the ARN of a secret.
 * @property {string} label
 * @property {string[]} [levels] The levels that apply, if not all of its type do.
 */

const DURATIONS = [3600, 8 * 3600, ...[1, 7, 30, 90].map((days) => days * DAY_SECONDS)];
/** @type {Record<Changing, Texts>} */
const TEXTS = {
  "strongroom:AllowAccess": {
    confirm: "Give access",
    confirmed: "The authorizer finds nothing that blocks it.",
    doubted: "The permission is saved, but may not take full effect:",
  },
  "strongroom:RevokeAccess": {
    confirm: "Remove access",
    confirmed: "The authorizer finds no other way to this access.",
    doubted: "The change is saved, but access may remain:",
  },
};
/** @type {Texts} */
const NARROWING_TEXTS = {
  confirm: "Narrow access",
  confirmed: "The parts that are in use remain.",
  doubted: "The change is saved, but needs attention:",
};

/** The button on the page of a resource. @param {Asset} asset */
export function shareButton(asset) {
  return offeredLevels(asset).length > 0 && button("Give access", () => share(asset), "primary");
}

/** The button on the page of a user or role. @param {string} principal Such as `user/dave`. */
export function giveButton(principal) {
  return may("strongroom:AllowAccess") && button("Give access", () => give(principal));
}

/**
 * @param {HeldPermission} permission It has a `Holder`.
 * @param {() => Child} [warning] Says what the removal would break.
 */
export function removeButton(permission, warning) {
  const owner = permission.SharedBy ? `, shared by ${giverName(permission)}` : "";
  const subject = `${permissionText(permission)} from ${permission.Holder}${elsewhere(permission)}${owner}`;
  const isOffered = permission.Removable ?? may("strongroom:RevokeAccess");
  return isOffered && rowButton("Remove", subject, () => remove(permission, warning?.()));
}

/**
 * @param {HeldPermission} permission It has a `Holder`.
 * @param {AccessNarrowing} Narrowing The parts of it that are in use.
 */
export function narrowButton(permission, Narrowing) {
  const { Holder } = permission;
  function narrow() {
    const review = changeDialog({
      operation: "strongroom:RevokeAccess",
      title: `Narrow access of ${Holder}`,
      content: note("The narrower permissions allow every call of the period. A restart or a recovery may need more."),
      request: () => ({ Principal: Holder, Resources: [], Narrowing }),
      texts: NARROWING_TEXTS,
    });
    review();
  }
  return may("strongroom:RevokeAccess") && rowButton("Narrow", `${permissionText(permission)} of ${Holder}`, narrow);
}

/** Names the Region of a permission, unless it is that of the page. @param {HeldPermission} permission */
const elsewhere = (permission) => (regionOf(permission) === route().region ? "" : ` in ${regionOf(permission)}`);

/** @type {(asset: Asset, level: string) => number} */
const offeredSeconds = (asset, level) => (may("strongroom:AllowAccess") ? Infinity : secondsMax(asset, level));

/** @param {Asset} asset */
function offeredLevels(asset) {
  const applicable = Object.entries(LEVELS[asset.Type]).filter(([name]) => asset.levels?.includes(name) ?? true);
  return applicable.filter(([name]) => offeredSeconds(asset, name) > 0);
}

/** @param {Asset} asset */
function share(asset) {
  const { Type, Name, label } = asset;
  const levels = offeredLevels(asset);
  // The person's own access may have ended since the page was opened.
  if (levels.length === 0) return reload();
  const ends = new Map(levels.map(([name]) => [name, endOptions(offeredSeconds(asset, name))]));
  const level = select(levels);
  const end = select(ends.get(level.value) ?? []);
  level.addEventListener("input", () => {
    const [chosen, options] = [end.value, ends.get(level.value) ?? []];
    setOptions(end, options);
    // A choice that is too long for this level becomes its longest, and never "Never".
    end.value = options.some(([value]) => value === chosen) ? chosen : options[options.length - 1][0];
  });
  const hint = "Select one, or enter its name.";
  const suggest = may("strongroom:AllowAccess") ? principalSuggestions() : recipientSuggestions();
  const who = picker("User, group or role", hint, suggest, { autofocus: true }, () => review());
  const review = changeDialog({
    operation: "strongroom:AllowAccess",
    title: `Give access to ${label}`,
    content: [who.element, h("div", { class: "field-row" }, field("Access", level), field("Ends", end))],
    request: () => ({
      Principal: who.value(),
      Resources: [{ Type, Name, Level: level.value }],
      DurationSeconds: Number(end.value) || undefined,
      // A folder that is open needs no check of its spelling.
      Future: isPrefix({ Name }),
    }),
    then() {
      const { path, query } = route();
      navigate(href(path, { ...Object.fromEntries(query), tab: "access", search: undefined }));
    },
  });
}

/** @param {string} Principal */
function give(Principal) {
  const type = select([
    ["secret", "Secret"],
    ["parameter", "Parameter"],
    ["key", "Key"],
  ]);
  const [name, level, end] = [
    input({ required: true }),
    select(Object.entries(LEVELS.secret)),
    select(endOptions(Infinity)),
  ];
  const future = checkbox("It is yet to be created, so give access in advance");
  type.addEventListener("input", () => {
    setOptions(level, Object.entries(LEVELS[/** @type {AssetType} */ (type.value)]));
    future.element.hidden = type.value === "key";
  });
  changeDialog({
    operation: "strongroom:AllowAccess",
    title: `Give access to ${Principal}`,
    content: [
      field("Type", type),
      field("Name", name, "A name, a folder such as shop/*, or the alias or ID of a key."),
      future.element,
      h("div", { class: "field-row" }, field("Access", level), field("Ends", end)),
    ],
    request: () => ({
      Principal,
      Resources: [{ Type: type.value, Name: name.value.trim(), Level: level.value }],
      DurationSeconds: Number(end.value) || undefined,
      Future: future.control.checked,
    }),
  });
}

/**
 * @param {HeldPermission} permission
 * @param {Child} warning
 */
function remove(permission, warning) {
  const { Type, Name, Pattern, Level, SharedBy, Holder = "" } = permission;
  const review = changeDialog({
    operation: "strongroom:RevokeAccess",
    title: `Remove access of ${Holder}${elsewhere(permission)}`,
    content: [
      warning,
      Holder.startsWith("group/") && notice("warning", undefined, "Every member of the group loses this permission."),
      isPrefix(permission) && notice("warning", undefined, `This permission covers every ${Type} in ${Name}.`),
    ],
    // An alias can move to another key.
    request: () => ({
      Principal: Holder,
      Resources: [{ Type, Name: Type === "key" ? Pattern : Name, Level }],
      SharedBy,
    }),
    region: regionOf(permission),
  });
  review();
}

/**
 * Opens a dialog that saves a change only after it has shown the dry run for exactly that input.
 * @param {object} options
 * @param {Changing} options.operation
 * @param {string} options.title
 * @param {Child} options.content
 * @param {() => object} options.request
 * @param {string} [options.region]
 * @param {() => void} [options.then]
 * @param {Texts} [options.texts]
 * @returns {() => void} Shows the dry run.
 */
function changeDialog({
  operation,
  title,
  content,
  request,
  region = route().region,
  then = reload,
  texts = TEXTS[operation],
}) {
  const [preview, submit] = [h("div", { class: "stack", role: "status", hidden: true }), submitButton("Review")];
  const shares = sharesChoice();
  const chosen = () => ({ ...request(), Shares: shares.value() });
  const current = () => JSON.stringify(chosen());
  let reviewed = "";

  /** @param {AccessChange} [draft] */
  function showDraft(draft) {
    reviewed = draft ? current() : "";
    shares.show(draft?.Orphaned);
    preview.hidden = !draft;
    fill(preview, draft && describeDraft(draft));
    fill(submit, draft ? texts.confirm : "Review");
  }

  async function send() {
    const sent = current();
    if (sent !== reviewed) {
      const draft = await call(operation, { ...chosen(), DryRun: true }, region).catch(asFailedRead);
      if (sent === current()) showDraft(draft);
      preview.scrollIntoView({ block: "center" });
      return;
    }
    const change = await call(operation, chosen(), region);
    dialog.close();
    then();
    showOutcome(texts, change);
  }

  /** @type {HTMLFormElement} */
  let element;
  const dialog = openDialog(title, (close) => {
    element = form({
      content: [content, shares.element, preview],
      actions: [button("Cancel", close, "plain"), submit],
      submit: send,
    });
    element.addEventListener("input", () => showDraft());
    return element;
  });
  return () => element.requestSubmit();
}

/** A dry run changes nothing, so its outcome is never in doubt. @param {unknown} error @returns {never} */
export function asFailedRead(error) {
  const isInDoubt = error instanceof ApiError && isOutcomeUnknown(error);
  throw isInDoubt ? new ApiError({ ...error.details, operation: undefined }) : error;
}

/** @param {AccessChange} draft */
function describeDraft({ Principal, PolicyName, Policy, Added, Removed, Notes }) {
  const changes = differences({ Added, Removed }, "Adds", "Removes");
  // An owner is not shown the policy, which names other resources too.
  const isPolicyKnown = Policy || ownAccess().Permissions.every(({ Level }) => Level !== "share");
  return [
    notice("info", `Not saved yet: ${Principal}`, ...changes, ...Notes.map(withCode)),
    Added.some(({ Level }) => Level === "share") &&
      note("Share makes an owner, who can give others the levels that an administrator gave them, and remove access."),
    isPolicyKnown && note(`Its inline policy ${PolicyName} ${Policy ? "will be:" : "will not exist."}`),
    Policy && h("div", { class: "short" }, codeBlock("policy", Policy)),
  ];
}

/**
 * @param {Texts} texts
 * @param {AccessChange} change
 */
function showOutcome({ confirmed, doubted }, { Principal, Added, Removed, Problems, Notes }) {
  const changes = differences({ Added, Removed }, `${Principal} now has`, `${Principal} no longer has`);
  const verdict = Problems.length > 0 ? [doubted, ...Problems] : [confirmed];
  flash(lines([...changes, ...[...verdict, ...Notes].map(withCode)]), Problems.length > 0 ? "warning" : "success");
}

/**
 * @param {Pick<AccessChange, "Added" | "Removed">} change
 * @param {string} adding
 * @param {string} removing
 * @returns {Child[]}
 */
function differences({ Added, Removed }, adding, removing) {
  /** @type {(verb: string) => (permission: HeldPermission) => Child} */
  const sentence = (verb) => (permission) => [
    `${verb}: ${permissionText(permission)}`,
    permission.SharedBy && `, shared by ${giverName(permission)}`,
    untilText(permission),
    ".",
  ];
  const all = [...Removed.map(sentence(removing)), ...Added.map(sentence(adding))];
  return all.length > 0 ? all : ["The permissions are unchanged."];
}

/**
 * @param {number} longest In seconds, or Infinity.
 * @returns {[string, string][]}
 */
function endOptions(longest) {
  /** @type {(seconds: number) => [string, string]} */
  const option = (seconds) => [String(seconds), `After ${duration(seconds)}`];
  const shorter = DURATIONS.filter((seconds) => seconds < longest).map(option);
  return longest === Infinity ? [["", "Never"], ...shorter] : [...shorter, option(longest)];
}

/** The principals with whom an owner can share: all but itself. */
function recipientSuggestions() {
  const [, role] = /:assumed-role\/([^/]+)/.exec(session().arn) ?? [];
  const labels = () =>
    pages("strongroom:ListPrincipals", {}, ({ Principals }) =>
      Principals.filter(({ Type, Name, Arn }) => Arn !== session().arn && !(Type === "role" && Name === role))
        .map(({ Type, Name }) => `${Type}/${Name}`)
        .sort((a, b) => a.localeCompare(b)),
    );
  return suggestions(labels, (label) => ({ name: label, value: label }));
}

function principalSuggestions() {
  /**
   * @template T
   * @param {string} action
   * @param {() => AsyncGenerator<T[], T[]>} list
   * @param {(item: T) => string} label
   */
  const listed = (action, list, label) => (may(action) ? mapPages(list(), (page) => page.map(label)) : onePage([]));
  const labels = () =>
    [
      listed("iam:ListUsers", userPages, (user) => `user/${user.UserName}`),
      listed("iam:ListGroups", groupPages, (group) => `group/${group.GroupName}`),
      listed("iam:ListRoles", rolePages, (role) => `role/${role.RoleName}`),
    ].reduce((first, second) => concatPages(first, second));
  return suggestions(labels, (label) => ({ name: label, value: label }));
}

// The rotation of a secret. Only the audit log knows why a rotation failed.

import { concatPages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { button, link } from "../../ui/buttons.js";
import { copyable, emptyState, note, panel, properties } from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { checkbox, field, input, optionalLabel } from "../../ui/fields.js";
import { count, dateTime, timestamp } from "../../ui/format.js";
import { eventTable, resourcesOf } from "../audit/events.js";
import { eventPages } from "../audit/lookup.js";
import { rotationBadge } from "./list.js";
import { checkUnchanged } from "./secret.js";

/** @typedef {import("../audit/lookup.js").ParsedEvent} ParsedEvent */

/** @param {Secret} secret */
export function rotationTab(secret) {
  const { ScheduleExpression, AutomaticallyAfterDays: days, Duration } = secret.RotationRules ?? {};
  const canRotate = may("secretsmanager:RotateSecret");
  const actions = !secret.DeletedDate && [
    secret.RotationEnabled &&
      may("secretsmanager:CancelRotateSecret") &&
      button("Turn off rotation", () => turnOff(secret)),
    secret.RotationEnabled && canRotate && button("Rotate now", () => rotate(secret)),
    canRotate && button(secret.RotationEnabled ? "Edit rotation" : "Turn on rotation", () => configure(secret)),
  ];
  return [
    panel(
      { title: "Rotation configuration", actions },
      properties(
        ["Rotation status", rotationBadge(secret)],
        ["Rotation schedule", ScheduleExpression ?? (days && `Every ${count(days, "day")}`)],
        Duration && ["Window duration", Duration],
        ["Last rotated", dateTime(secret.LastRotatedDate)],
        ["Next rotation", dateTime(secret.NextRotationDate)],
        unfinishedVersion(secret) && ["Unfinished rotation", `Version ${unfinishedVersion(secret)} is pending`],
        secret.RotationLambdaARN && [
          "Rotation function",
          copyable("ARN of the rotation function", secret.RotationLambdaARN),
        ],
      ),
    ),
    secret.RotationLambdaARN && may("cloudtrail:LookupEvents") && failurePanel(secret),
  ];
}

/** @param {Secret} secret */
const rotationSettings = (secret) => [secret.RotationEnabled, secret.RotationLambdaARN, secret.RotationRules];

/** RotateSecret resumes a rotation if its token is this version, and otherwise fails. @param {Secret} secret */
function unfinishedVersion({ VersionIdsToStages = {} }) {
  return Object.entries(VersionIdsToStages).find(
    ([, labels]) => labels.includes("AWSPENDING") && !labels.includes("AWSCURRENT"),
  )?.[0];
}

/** @param {Secret} secret */
function failurePanel(secret) {
  /** @param {ParsedEvent} event */
  const kind = ({ EventId, EventName, EventTime }) => [
    link(EventName === "RotationFailed" ? "Rotation" : "Test", href(["audit", EventId], { time: String(EventTime) })),
    EventTime < (secret.LastRotatedDate ?? 0) && h("small", {}, "A later rotation succeeded"),
  ];
  const list = eventTable({
    columns: [
      ["Attempt", kind],
      ["Failed", (event) => timestamp(event.EventTime)],
      ["Step and cause", (event) => event.record.serviceEventDetails?.reason],
    ],
    source: () => concatPages(latestEvent(secret, "RotationFailed"), latestEvent(secret, "TestRotationFailed")),
    empty: () => emptyState("No failure in the event history"),
  });
  const description =
    "A rotation counts as failed after about 13 minutes of retries. The log of the rotation runner has the details.";
  return panel({ title: "Last failure", description }, list.element);
}

/**
 * Yields empty pages until it finds the secret's latest event of this name.
 * @param {Secret} secret
 * @param {string} name
 * @returns {AsyncGenerator<ParsedEvent[], ParsedEvent[]>}
 */
async function* latestEvent({ ARN, CreatedDate }, name) {
  const source = eventPages(
    { operations: [name], resource: ARN, start: CreatedDate && Math.floor(CreatedDate) },
    (event) => resourcesOf(event).includes(ARN),
  );
  for (;;) {
    const { done, value } = await source.next();
    if (done || value.length > 0) return value.slice(0, 1);
    yield [];
  }
}

/** @param {Secret} secret */
function configure(secret) {
  const { ARN, RotationLambdaARN, RotationRules: rules = {} } = secret;
  const pending = unfinishedVersion(secret);
  const lambda = input({ value: RotationLambdaARN, required: true });
  const schedule = input({ value: rules.ScheduleExpression ?? rules.AutomaticallyAfterDays ?? 30, required: true });
  const duration = input({ value: rules.Duration });
  const immediately = checkbox("Rotate now. Otherwise, the function is only tested.");
  function request() {
    const text = schedule.value.trim();
    const when = /^\d+$/.test(text) ? { AutomaticallyAfterDays: Number(text) } : { ScheduleExpression: text };
    return {
      SecretId: ARN,
      RotationLambdaARN: lambda.value.trim(),
      RotationRules: { ...when, Duration: duration.value.trim() || undefined },
      RotateImmediately: Boolean(pending) || immediately.control.checked,
      ClientRequestToken: pending,
    };
  }
  confirmChange({
    title: "Configure rotation",
    content: [
      field("Rotation function", lambda, "The ARN of a function in the server's configuration."),
      field("Schedule", schedule, "A number of days, or an expression such as rate(4 hours) or cron(0 2 ? * SUN *)."),
      field(optionalLabel("Window duration"), duration, "For example, 2h."),
      pending ? note("Saving also resumes the unfinished rotation.") : immediately.element,
    ],
    confirm: "Save",
    // A request that resumes a rotation would otherwise start a new one, if that rotation has ended.
    check: () => checkUnchanged(secret, (each) => [rotationSettings(each), pending && unfinishedVersion(each)]),
    changes: () => [{ operation: "secretsmanager:RotateSecret", input: request() }],
    success: "Saved the rotation settings. Open the secret again to see the function's result.",
  });
}

/** @param {Secret} secret */
function rotate(secret) {
  const request = { SecretId: secret.ARN, ClientRequestToken: unfinishedVersion(secret) };
  confirmChange({
    title: "Rotate secret now",
    content: note(`The rotation function replaces the value of ${secret.Name}. Applications must then read it again.`),
    confirm: "Rotate secret",
    // RotateSecret also turns rotation on, and the rotation that the page shows as unfinished might have ended.
    async check() {
      request.ClientRequestToken = unfinishedVersion(await checkUnchanged(secret, rotationSettings));
    },
    changes: () => [{ operation: "secretsmanager:RotateSecret", input: request }],
    success: "Started a rotation. Open the secret again to see its result.",
  });
}

/** @param {Secret} secret */
function turnOff({ ARN }) {
  confirmChange({
    title: "Turn off rotation",
    content: note("A rotation in progress stops. Its AWSPENDING version stays, because its password might be in use."),
    confirm: "Turn off rotation",
    variant: "danger",
    changes: () => [{ operation: "secretsmanager:CancelRotateSecret", input: { SecretId: ARN } }],
    success: "Turned off rotation.",
  });
}

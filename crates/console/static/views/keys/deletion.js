// Schedules a key's deletion, after showing its recent use. Use that cannot be read is unknown, never absent.

import { call } from "../../api/client.js";
import { href, navigate } from "../../app/router.js";
import { button, linkButton, submitButton } from "../../ui/buttons.js";
import { emptyState, note, notice, page, panel, properties } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { field, input, integerInput } from "../../ui/fields.js";
import { flash } from "../../ui/flash.js";
import { form } from "../../ui/form.js";
import { DAY_SECONDS, count, date, dateTime, nowSeconds, relativeTime } from "../../ui/format.js";
import { lazy, loaded, shared } from "../../ui/loading.js";
import { table } from "../../ui/table.js";
import { callerOf, isDeniedEvent } from "../audit/events.js";
import { findEvent, keyEventPages } from "../audit/lookup.js";
import { timeRange, total } from "../monitoring/metrics.js";
import { disable } from "./actions.js";
import { callsChart, keyCalls } from "./activity.js";
import { dependentsPanel } from "./dependents.js";
import { cryptographicOperations, isEditable, keyParents, listAliases, loadKey } from "./key.js";

const WAITING_DAYS = { min: 7, max: 30 };
const USE_SECONDS = 30 * DAY_SECONDS;
const EVENT_PAGES_MAX = 3;

/** @param {string} reference */
export async function deletionPage(reference) {
  const named = await loadKey(reference);
  const { key } = named;
  const header = { title: "Schedule key deletion", parents: keyParents(named) };
  if (key.KeyManager === "AWS") return page(header, notice("info", "An AWS managed key cannot be deleted"));
  if (!isEditable(key)) return page(header, notice("info", "This key is already pending deletion"));
  return page(
    {
      ...header,
      description:
        "After a key is deleted, data encrypted under it is unrecoverable. Check that nothing still needs it.",
    },
    h(
      "div",
      { class: "stack narrow" },
      recentUsePanel(key),
      panel(
        { title: "Recent callers" },
        loaded(() => recentCallers(key)),
      ),
      dependentsPanel(key),
      deletionForm(named),
    ),
  );
}

/** @param {Key} key */
function recentUsePanel(key) {
  const usage = call("kms:GetKeyLastUsage", { KeyId: key.Arn });
  const range = timeRange(USE_SECONDS);
  const calls = shared(() => keyCalls(key, range));
  const warning = h("div", { hidden: true });
  usage
    .then(
      ({ KeyLastUsage }) =>
        KeyLastUsage?.Timestamp &&
        KeyLastUsage.Timestamp > nowSeconds() - USE_SECONDS &&
        notice("warning", "This key is in use", "Its callers will fail as soon as you schedule the deletion."),
      () => notice("warning", "Recent use is unknown", "The last use could not be read. The key might be in use."),
    )
    .then((content) => content && warning.replaceWith(content));
  return panel(
    { title: "Recent use" },
    warning,
    properties(
      ["Last used", lazy(usage.then(lastUse))],
      ["Last used by", lazy(usage.then(lastCaller))],
      [
        "Calls in the last 30 days",
        lazy(
          calls().then((series) =>
            count(
              series.reduce((sum, each) => sum + total(each), 0),
              "call",
            ),
          ),
        ),
      ],
    ),
    loaded(async () => callsChart(await calls(), range)),
    note("A key without recent use can still be needed: old backups and holders of a public key make no calls."),
  );
}

/** @param {LastUsage} usage */
function lastUse({ KeyLastUsage: last, TrackingStartDate }) {
  if (last?.Timestamp) return [relativeTime(last.Timestamp), ` (${last.Operation})`];
  return ["None recorded", TrackingStartDate && [" since ", date(TrackingStartDate)]];
}

/** @param {LastUsage} usage */
async function lastCaller({ KeyLastUsage: last }) {
  if (!last?.CloudTrailEventId) return undefined;
  const event = await findEvent(last.CloudTrailEventId, last.Timestamp);
  return event ? callerOf(event) : "Unknown (not in this account's event history)";
}

/** @param {Key} key */
async function recentCallers(key) {
  // Calls by alias would be missed without this permission, so its absence is an error here.
  await listAliases(key.Arn);
  const operations = cryptographicOperations(key).map((name) => name.replace(/^ReEncrypt.*/, "ReEncrypt"));
  const source = keyEventPages(key, (event) => operations.includes(event.EventName));
  const events = [];
  let isComplete = false;
  for (let requests = 0; requests < EVENT_PAGES_MAX && !isComplete; requests++) {
    const { done, value } = await source.next();
    events.push(...value);
    isComplete = Boolean(done);
  }
  const callers = [
    ...Map.groupBy(
      events,
      ({ record }) => record.userIdentity.arn ?? record.userIdentity.invokedBy ?? record.userIdentity.accountId,
    ).values(),
  ];
  const empty = isComplete
    ? emptyState(
        "No callers found",
        "The event history covers 90 days. Calls through an alias that was since deleted are not found.",
      )
    : emptyState("Unknown", "The newest events of this key include no cryptographic operations.");
  return [
    !isComplete && callers.length > 0 && note("From the newest events only. There can be other callers."),
    table(
      "Recent callers",
      [
        ["Caller", ([latest]) => callerOf(latest)],
        [
          "Operations",
          (own) =>
            [...new Set(own.map((event) => event.EventName + (isDeniedEvent(event) ? " (denied)" : "")))].join(", "),
        ],
        ["Latest call", ([latest]) => dateTime(latest.EventTime)],
      ],
      callers,
      empty,
    ),
  ];
}

/** @param {import("./key.js").NamedKey} named */
function deletionForm(named) {
  const { key, name } = named;
  const days = integerInput(WAITING_DAYS.max, WAITING_DAYS.min, WAITING_DAYS.max);
  const confirmation = input();
  const check = () =>
    confirmation.setCustomValidity(
      [name, `alias/${name}`, key.KeyId].includes(confirmation.value.trim()) ? "" : `Type ${name} to confirm.`,
    );
  confirmation.addEventListener("input", check);
  check();
  const request = () => ({ KeyId: key.Arn, PendingWindowInDays: days.valueAsNumber });
  const alternative =
    key.KeyState === "Enabled" &&
    notice(
      "info",
      "Not sure? Disable the key first",
      "A disabled key shows what depends on it, and you can enable it again at any time.",
      h(
        "div",
        { class: "actions" },
        button("Disable instead", () => disable(named), "primary"),
      ),
    );
  return form({
    content: panel(
      { title: "Confirm deletion" },
      alternative,
      field(
        "Waiting period (in days)",
        days,
        "From 7 to 30 days. During this time the key is unusable, and you can cancel the deletion.",
      ),
      field("Confirm the alias or key ID", confirmation, ["Type ", h("strong", {}, name), "."]),
      commandPreview(() => [{ operation: "kms:ScheduleKeyDeletion", input: request() }]),
    ),
    actions: [linkButton("Cancel", href(["keys", key.KeyId]), "plain"), submitButton("Schedule deletion", "danger")],
    async submit() {
      await call("kms:ScheduleKeyDeletion", request());
      navigate(href(["keys", key.KeyId]));
      flash(`Scheduled the deletion of key ${name}.`);
    },
  });
}

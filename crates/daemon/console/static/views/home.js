// The home page: what is shared with the person, and whichever they may see of health conditions, alarms, pending
// deletions, overdue rotations and expiring certificates.
// Each section makes a bounded number of calls, and is empty only after a complete search.

import { call } from "../api/client.js";
import { collect, onePage } from "../api/pages.js";
import { may } from "../app/own-access.js";
import { href, reload } from "../app/router.js";
import { link } from "../ui/buttons.js";
import { card, emptyState, mono, notice, page, panel, stateBadge, status } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { refreshButton } from "../ui/filters.js";
import { DAY_SECONDS, dateTime, nowSeconds, number, relativeTime } from "../ui/format.js";
import { loaded, shared } from "../ui/loading.js";
import { unknown } from "../ui/problem.js";
import { pagedTable } from "../ui/table.js";
import { sharedPanel } from "./access/shared.js";
import { authorityHref, authorityName, authorityPages } from "./authorities.js";
import { shortAlias } from "./keys/key.js";
import { inventoryTable } from "./keys/search.js";
import { alarmBadge, alarmPages, describeCondition } from "./monitoring/alarms.js";
import { CONDITION_COLUMNS, omissionNotice, readHealth } from "./monitoring/health.js";

/** @typedef {{ ca: CertificateAuthority, found?: Responses["strongroom:ListIssuedCertificates"], error?: unknown }} AuthorityRow */

const ROWS_PER_PAGE = 5;
/** A section pauses after this many steps of its search, until the user continues it. */
const STEPS_MAX = 4;
const EXPIRY_DAYS = 30;

export function homePage() {
  const health = shared(readHealth);
  const seesHealth = may("strongroom:DescribeHealth");
  const checks = [
    seesHealth &&
      panel(
        {
          title: "Health conditions",
          description: "Of the server, and of this account in all Regions. Rotations are listed below.",
        },
        loaded(() => health().then(otherConditions)),
      ),
    may("cloudwatch:DescribeAlarms") && panel({ title: "Alarms", description: "In this Region." }, alarms()),
    may("kms:ListKeys") && panel({ title: "Keys pending deletion", description: "In this Region." }, pendingKeys()),
    seesHealth &&
      panel(
        { title: "Overdue rotations", description: "Of keys and secrets in all Regions." },
        loaded(() => health().then(({ conditions }) => overdueRotations(conditions))),
      ),
    may("acm-pca:ListCertificateAuthorities") &&
      panel(
        {
          title: "Expiring certificates",
          description: "Issued by this Region's general-purpose CAs, even if already replaced.",
        },
        expiringCertificates(),
      ),
  ].filter(Boolean);
  const given = sharedPanel();
  const advice = "Ask for access to what you need. If a policy already lets you use it, enter its name in Go to.";
  return page(
    { title: "Home", description: checks.length > 0 && "What needs attention.", actions: refreshButton(reload) },
    given || (checks.length === 0 && card(emptyState("Nothing is shared with you", advice))),
    checks,
  );
}

/**
 * @template T
 * @param {string} label
 * @param {import("../ui/table.js").Column<T>[]} columns
 * @param {() => AsyncGenerator<T[], T[]>} source
 * @param {Child} empty
 */
function shortList(label, columns, source, empty, { isLive = false } = {}) {
  const limits = { pageSize: ROWS_PER_PAGE, requestsMax: STEPS_MAX };
  return pagedTable({ label, columns, source, empty: () => empty, isLive, ...limits }).element;
}

/** @param {string} text */
const allClear = (text) => status("success", text);

/** @param {HealthCondition} condition */
const isRotation = ({ Name }) => Name.endsWith("_rotation_overdue");

/** @param {Awaited<ReturnType<typeof readHealth>>} health */
function otherConditions({ conditions }) {
  const others = conditions.filter((condition) => !isRotation(condition));
  return conditionList("Health conditions", others, allClear("No health conditions"));
}

/** @param {HealthCondition[]} conditions */
function overdueRotations(conditions) {
  // The server reports these conditions if it cannot check a service, or cannot read the timers of keys.
  const obstacle = conditions.find(
    ({ Name, Cause, Nodes }) => (!Cause || Nodes) && ["job_failing", "deletion_held"].includes(Name),
  );
  return [
    obstacle && notice("warning", "This list may be incomplete", `The server reports ${obstacle.Name}.`),
    conditionList("Overdue rotations", conditions.filter(isRotation), !obstacle && allClear("No overdue rotations")),
  ];
}

/**
 * @param {string} label
 * @param {HealthCondition[]} conditions
 * @param {Child} empty
 */
function conditionList(label, conditions, empty) {
  return [omissionNotice(conditions), shortList(label, CONDITION_COLUMNS, () => onePage(conditions), empty)];
}

function alarms() {
  return shortList(
    "Alarms",
    [
      ["Name", (alarm) => link(alarm.AlarmName, href(["alarms", alarm.AlarmName]))],
      ["State", alarmBadge, "nowrap"],
      ["Condition", describeCondition],
      ["Since", (alarm) => dateTime(alarm.StateUpdatedTimestamp)],
    ],
    () => alarmPages({ StateValue: "ALARM" }),
    allClear("No alarm is firing"),
    { isLive: true },
  );
}

function pendingKeys() {
  return inventoryTable(
    {
      label: "Keys pending deletion",
      columns: [
        ["Key", keyCell],
        ["Status", ({ Metadata: key }) => key && stateBadge(key.KeyState)],
        ["Deletion date", ({ Metadata: key }) => key?.DeletionDate && expiry(key.DeletionDate)],
      ],
      empty: () => allClear("No keys pending deletion"),
      pageSize: ROWS_PER_PAGE,
    },
    () => ({ filters: { state: "PendingDeletion,PendingReplicaDeletion" }, sort: "deletion" }),
  ).element;
}

/** Without permission to list aliases, the key is shown by its ID. @param {InventoryKey} row */
function keyCell({ KeyId, Aliases: [alias] = [], Metadata: key }) {
  return [
    link(alias ? shortAlias(alias) : mono(KeyId), href(["keys", KeyId])),
    key?.Description && h("small", { class: "clamped", title: key.Description }, key.Description),
  ];
}

function expiringCertificates() {
  const filter = { state: "ISSUED", days: String(EXPIRY_DAYS) };
  return shortList(
    "Expiring certificates",
    [
      ["Certificate authority", ({ ca }) => link(authorityName(ca), authorityHref(ca, filter))],
      [
        `Expiring in ${EXPIRY_DAYS} days`,
        ({ found, error }) =>
          found ? `${number(found.Certificates.length)}${found.NextMarker ? "+" : ""}` : unknown(error),
      ],
      [
        "First to expire",
        ({ found }) =>
          found?.Certificates.slice(0, 1).map((first) => first.Subject || first.SubjectAlternativeNames[0]),
      ],
      ["Expiration date", ({ found }) => found?.Certificates.slice(0, 1).map((first) => expiry(first.NotAfter))],
    ],
    findExpiring,
    allClear(`No certificate expires within ${EXPIRY_DAYS} days`),
  );
}

/**
 * Returns the CAs whose certificates expire first, and then those that cannot be searched. A quota keeps them few.
 * @returns {AsyncGenerator<AuthorityRow[], AuthorityRow[]>}
 */
// eslint-disable-next-line require-yield -- The last page is the return value.
async function* findExpiring() {
  const authorities = await collect(authorityPages());
  const now = Math.floor(nowSeconds());
  const filter = { State: "ISSUED", ExpiresAfter: now, ExpiresBefore: now + EXPIRY_DAYS * DAY_SECONDS + 1 };
  /** @type {AuthorityRow[]} */
  const rows = await Promise.all(
    authorities
      // Every certificate of a short-lived CA expires within a week.
      .filter((ca) => ca.Status !== "DELETED" && ca.UsageMode !== "SHORT_LIVED_CERTIFICATE")
      .map((ca) =>
        call("strongroom:ListIssuedCertificates", { CertificateAuthorityArn: ca.Arn, ...filter }).then(
          (found) => ({ ca, found }),
          (error) => ({ ca, error }),
        ),
      ),
  );
  /** @param {AuthorityRow} row */
  const order = ({ found }) => found?.Certificates[0]?.NotAfter ?? Number.MAX_SAFE_INTEGER;
  return rows
    .filter(({ found }) => !found || found.Certificates.length > 0 || found.NextMarker)
    .sort((a, b) => order(a) - order(b));
}

/** @param {number} time */
const expiry = (time) => [dateTime(time), h("small", {}, relativeTime(time))];

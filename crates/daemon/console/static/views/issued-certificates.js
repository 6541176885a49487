// The certificates that a CA has issued. The server searches them, and orders them by expiry.

import { pages } from "../api/pages.js";
import { may } from "../app/own-access.js";
import { parameter } from "../app/router.js";
import { rowButton } from "../ui/buttons.js";
import { emptyState, lines, mono, note, notice, panel, properties, status, withCode } from "../ui/content.js";
import { confirmChange } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { field, select } from "../ui/fields.js";
import { refreshButton, searchFilter, selectFilter } from "../ui/filters.js";
import { DAY_SECONDS, dateTime, humanize, nowSeconds, number, relativeTime } from "../ui/format.js";
import { pagedTable } from "../ui/table.js";

const NAMES_SHOWN = 3;
const SEARCH_CHARACTERS_MAX = 256;
/** The serial numbers of this server's certificates have 16 bytes. */
const SERIAL = /^(?:serial=|0x)?((?:[\da-f]{2}:?){16})$/i;
const REASONS = [
  "UNSPECIFIED",
  "KEY_COMPROMISE",
  "CERTIFICATE_AUTHORITY_COMPROMISE",
  "AFFILIATION_CHANGED",
  "SUPERSEDED",
  "CESSATION_OF_OPERATION",
  "PRIVILEGE_WITHDRAWN",
];
/** @type {Record<IssuedCertificate["State"], Tone>} */
const TONES = { ISSUED: "success", EXPIRED: "neutral", REVOKED: "danger" };

/**
 * @param {CertificateAuthority} ca
 * @param {string} [keyObstacle] The reason why the CA cannot sign.
 */
export function issuedCertificates(ca, keyObstacle) {
  const refresh = () => list.refresh();
  const state = selectFilter(
    "State",
    "state",
    [
      ["ALL", "All states"],
      ["ISSUED", "Issued"],
      ["EXPIRED", "Expired"],
      ["REVOKED", "Revoked"],
    ],
    refresh,
  );
  const days = selectFilter(
    "Expiration",
    "days",
    [
      ["any", "Any expiration date"],
      ["7", "Expires within 7 days"],
      ["30", "Expires within 30 days"],
      ["90", "Expires within 90 days"],
    ],
    refresh,
  );
  function filters() {
    const [search, now] = [parameter("search").slice(0, SEARCH_CHARACTERS_MAX), Math.floor(nowSeconds())];
    const Serial = SERIAL.exec(search)?.[1];
    return {
      ...(search && (Serial ? { Serial } : { Name: search })),
      ...(state.value !== "ALL" && { State: state.value }),
      ...(days.value !== "any" && { ExpiresAfter: now, ExpiresBefore: now + Number(days.value) * DAY_SECONDS + 1 }),
    };
  }
  /** @type {ReturnType<typeof pagedTable>} */
  const list = pagedTable({
    label: "Issued certificates",
    columns: [
      ["Certificate", holder],
      ["Serial number", (certificate) => mono(certificate.Serial)],
      ["State", stateOf, "nowrap"],
      ["Expiration date", ({ NotAfter }) => [dateTime(NotAfter), h("small", {}, relativeTime(NotAfter))]],
      [
        "Actions",
        (certificate) =>
          isRevocable(ca, certificate) &&
          rowButton("Revoke", certificate.Serial, () => revoke(ca, certificate, keyObstacle, refresh)),
        "shrink",
      ],
    ],
    source: () =>
      pages(
        "strongroom:ListIssuedCertificates",
        { CertificateAuthorityArn: ca.Arn, ...filters() },
        (response) => response.Certificates,
      ),
    empty: () => emptyState(Object.keys(filters()).length > 0 ? "No matches" : "No issued certificates"),
    toolbar: [searchFilter("Search by name or serial number", refresh), state, days, refreshButton(refresh)],
  });
  return panel(
    { title: "Issued certificates", description: "A certificate is listed until 30 days after it expires." },
    list.element,
  );
}

/** @param {IssuedCertificate} certificate */
function holder({ Subject, SubjectAlternativeNames: names, IsCertificateAuthority }) {
  const hidden = names.length - NAMES_SHOWN;
  return [
    Subject,
    IsCertificateAuthority && h("small", {}, "Certificate authority"),
    names.slice(0, NAMES_SHOWN).map((name) => h("small", {}, name)),
    hidden > 0 && h("small", {}, `and ${number(hidden)} more`),
  ];
}

/** @param {IssuedCertificate} certificate */
function stateOf({ State, RevocationReason }) {
  return [status(TONES[State], humanize(State)), RevocationReason && h("small", {}, humanize(RevocationReason))];
}

/**
 * @param {CertificateAuthority} ca
 * @param {IssuedCertificate} certificate
 */
function isRevocable(ca, { State, IsSelfSigned }) {
  return State === "ISSUED" && !IsSelfSigned && ca.Status !== "DELETED" && may("acm-pca:RevokeCertificate");
}

/**
 * @param {CertificateAuthority} ca
 * @param {IssuedCertificate} certificate
 * @param {string | undefined} keyObstacle
 * @param {() => void} then
 */
function revoke(ca, { Serial, Subject, SubjectAlternativeNames, IsCertificateAuthority }, keyObstacle, then) {
  const reason = select(REASONS.map((value) => [value, humanize(value)]));
  confirmChange({
    title: "Revoke certificate",
    content: [
      properties(
        ["Subject", Subject],
        ["Alternative names", lines(SubjectAlternativeNames)],
        ["Serial number", mono(Serial)],
      ),
      IsCertificateAuthority &&
        notice("warning", "This certificate belongs to a CA", "Clients will also reject the certificates below it."),
      !ca.RevocationConfiguration?.CrlConfiguration?.Enabled &&
        notice("warning", "The CA publishes no CRL", "Clients will still accept the certificate."),
      keyObstacle &&
        notice(
          "warning",
          "The CA cannot sign a new CRL",
          "Clients will still accept the certificate.",
          withCode(keyObstacle),
        ),
      field("Reason", reason),
      note("A compromise also revokes all other certificates with the same key. You cannot undo a revocation."),
    ],
    confirm: "Revoke certificate",
    variant: "danger",
    changes: () => [
      {
        operation: "acm-pca:RevokeCertificate",
        input: {
          CertificateAuthorityArn: ca.Arn,
          CertificateSerial: reason.value.endsWith("_COMPROMISE") ? `same-key:${Serial}` : Serial,
          RevocationReason: reason.value,
        },
      },
    ],
    success: "Revoked the certificate.",
    then,
  });
}

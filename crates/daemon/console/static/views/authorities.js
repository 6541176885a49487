// Private certificate authorities and their expiry.

import { localArn } from "../api/arn.js";
import { call } from "../api/client.js";
import { optional } from "../api/error.js";
import { pages } from "../api/pages.js";
import { withKeyAliases } from "../app/links.js";
import { may } from "../app/own-access.js";
import { href } from "../app/router.js";
import { button, download, link } from "../ui/buttons.js";
import {
  card,
  codeBlock,
  copyable,
  emptyState,
  mono,
  notice,
  page,
  panel,
  properties,
  stateBadge,
  status,
} from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { DAY_SECONDS, date, dateTime, humanize, nowSeconds, relativeTime } from "../ui/format.js";
import { lazy, loaded } from "../ui/loading.js";
import { issuedCertificates } from "./issued-certificates.js";

const EXPIRY_WARNING_SECONDS = 90 * DAY_SECONDS;

export function authorityPages() {
  return pages("acm-pca:ListCertificateAuthorities", {}, (response) => response.CertificateAuthorities);
}

export function authorityList() {
  const list = searchableTable({
    label: "Certificate authorities",
    searchLabel: "Search certificate authorities",
    columns: [
      ["Subject", (ca) => [link(authorityName(ca), authorityHref(ca)), h("small", { class: "mono" }, idOf(ca))]],
      ["Type", (ca) => humanize(ca.Type), "nowrap"],
      ["Status", (ca) => lazy(listedBadge(ca))],
      ["Key algorithm", (ca) => ca.CertificateAuthorityConfiguration.KeyAlgorithm, "nowrap"],
      ["Expiration date", (ca) => date(ca.NotAfter)],
      ["Expires", expiry],
    ],
    source: authorityPages,
    text: (ca) => `${authorityName(ca)}\n${ca.Arn}`,
    empty: () =>
      emptyState("No certificate authorities", [
        "Create one with ",
        h("code", {}, "aws acm-pca create-certificate-authority"),
        ".",
      ]),
  });
  return page(
    {
      title: "Certificate authorities",
      description: "Private CAs in this Region. A CA cannot issue certificates that outlive its own.",
    },
    card(list.element),
  );
}

/** @param {string} id */
export async function authorityPage(id) {
  const input = { CertificateAuthorityArn: localArn("acm-pca", `certificate-authority/${id}`) };
  const { CertificateAuthority: ca, KeyObstacle } = await call("acm-pca:DescribeCertificateAuthority", input);
  const { KeyAlgorithm, SigningAlgorithm, Subject } = ca.CertificateAuthorityConfiguration;
  const { CrlConfiguration: crl, OcspConfiguration: ocsp } = ca.RevocationConfiguration ?? {};
  /** @type {[string, Child][]} */
  const subject = Object.entries(Subject).map(([name, value]) => [
    humanize(name),
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  async function certificate() {
    const { Certificate } = await call("acm-pca:GetCertificateAuthorityCertificate", input);
    return [
      codeBlock("CA certificate", Certificate),
      h(
        "div",
        { class: "actions" },
        button("Download certificate", () => download("Certificate.pem", Certificate)),
      ),
    ];
  }
  return page(
    {
      title: authorityName(ca),
      parents: [["Certificate authorities", href(["authorities"])]],
      badge: authorityBadge(ca, KeyObstacle),
    },
    isObstructed(ca, KeyObstacle) &&
      notice("danger", "This CA issues no certificates and no CRLs", withKeyAliases(KeyObstacle ?? "")),
    panel(
      { title: "General" },
      properties(
        ["ARN", copyable("ARN", ca.Arn)],
        ["Valid from", dateTime(ca.NotBefore)],
        ["Expiration date", ca.NotAfter && [dateTime(ca.NotAfter), h("div", {}, expiry(ca))]],
        ["Type", humanize(ca.Type)],
        ["Mode", humanize(ca.UsageMode)],
        ["Key algorithm", KeyAlgorithm],
        ["Signing algorithm", SigningAlgorithm],
        ["Certificate revocation list", stateBadge(crl?.Enabled ? "Enabled" : "Disabled")],
        ["OCSP", stateBadge(ocsp?.Enabled ? "Enabled" : "Disabled")],
        ["Serial number", ca.Serial && mono(ca.Serial)],
      ),
    ),
    may("strongroom:ListIssuedCertificates") && issuedCertificates(ca, KeyObstacle),
    panel({ title: "Subject" }, properties(...subject)),
    may("acm-pca:GetCertificateAuthorityCertificate") &&
      panel(
        { title: "CA certificate" },
        ca.NotAfter
          ? loaded(certificate)
          : emptyState("No certificate", "The CA becomes active when you import its certificate."),
      ),
  );
}

/**
 * A CA stays active, as in AWS, while its key cannot be used.
 * @type {(ca: CertificateAuthority, keyObstacle?: string) => boolean}
 */
const isObstructed = (ca, keyObstacle) => ca.Status === "ACTIVE" && Boolean(keyObstacle);

/** @type {(ca: CertificateAuthority, keyObstacle?: string) => Child} */
const authorityBadge = (ca, keyObstacle) =>
  isObstructed(ca, keyObstacle) ? status("danger", "Cannot sign") : stateBadge(ca.Status);

/** Only the description of a CA says whether it can sign. @param {CertificateAuthority} ca */
async function listedBadge(ca) {
  if (ca.Status !== "ACTIVE") return authorityBadge(ca);
  const described = call("acm-pca:DescribeCertificateAuthority", { CertificateAuthorityArn: ca.Arn });
  return authorityBadge(ca, (await optional(described, /^AccessDenied/))?.KeyObstacle);
}

/** @param {CertificateAuthority} ca */
const idOf = (ca) => ca.Arn.split("/")[1];

/**
 * @param {CertificateAuthority} ca
 * @param {import("../app/router.js").Query} [query]
 */
export const authorityHref = (ca, query) => href(["authorities", idOf(ca)], query);

/** @param {CertificateAuthority} ca */
export function authorityName(ca) {
  const { CommonName, Organization } = ca.CertificateAuthorityConfiguration.Subject;
  return String(CommonName ?? Organization ?? idOf(ca));
}

/** @param {CertificateAuthority} ca */
function expiry({ NotAfter }) {
  if (NotAfter === undefined) return undefined;
  const remaining = NotAfter - nowSeconds();
  if (remaining > EXPIRY_WARNING_SECONDS) return relativeTime(NotAfter);
  return status(remaining > 0 ? "warning" : "danger", relativeTime(NotAfter));
}

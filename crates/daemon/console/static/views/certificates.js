// The certificates in Certificate Manager (ACM).

import { pages } from "../api/pages.js";
import { card, emptyState, page, stateBadge, status } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { date, humanize, relativeTime } from "../ui/format.js";

/** ACM API, ListCertificates: without this filter, it lists only RSA_2048 certificates. */
const KEY_TYPES = ["RSA_1024", "RSA_2048", "RSA_3072", "RSA_4096", "EC_prime256v1", "EC_secp384r1", "EC_secp521r1"];

export function certificatePages() {
  const input = { Includes: { keyTypes: KEY_TYPES }, SortBy: "CREATED_AT", SortOrder: "DESCENDING" };
  return pages("acm:ListCertificates", input, (response) => response.CertificateSummaryList);
}

export function certificateList() {
  const list = searchableTable({
    label: "Certificates",
    searchLabel: "Search by domain or ARN",
    columns: [
      ["Domain", domains],
      [
        "Certificate ID",
        ({ CertificateArn: arn }) => h("span", { class: "mono", title: arn }, arn.split("/").at(-1)),
        "nowrap",
      ],
      ["Status", ({ Status }) => (Status === "ISSUED" ? status("success", "Issued") : stateBadge(Status))],
      ["Type", (certificate) => [humanize(certificate.Type), h("small", {}, certificate.KeyAlgorithm)]],
      ["Expires", ({ NotAfter }) => NotAfter && [date(NotAfter), h("small", {}, relativeTime(NotAfter))], "nowrap"],
      ["Renewal", (certificate) => humanize(certificate.RenewalEligibility)],
    ],
    source: certificatePages,
    text: (certificate) =>
      [certificate.CertificateArn, certificate.DomainName, certificate.SubjectAlternativeNameSummaries].join("\n"),
    empty: () =>
      emptyState("No certificates", ["Request one with ", h("code", {}, "aws acm request-certificate"), "."]),
  });
  return page(
    {
      title: "Certificates",
      description:
        "Certificates in Certificate Manager (ACM), newest first. Each certificate authority lists all that it has issued.",
    },
    card(list.element),
  );
}

/** @param {CertificateSummary} certificate */
function domains({ DomainName, SubjectAlternativeNameSummaries = [] }) {
  const others = SubjectAlternativeNameSummaries.filter((name) => name !== DomainName).join(", ");
  return [h("strong", {}, DomainName ?? "No domain"), h("small", { class: "clamped", title: others }, others)];
}

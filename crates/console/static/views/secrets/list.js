// The list of secrets. It never reads a value.

import { pages } from "../../api/pages.js";
import { keyLink } from "../../app/links.js";
import { href } from "../../app/router.js";
import { link, linkButton } from "../../ui/buttons.js";
import { card, emptyState, page, stateBadge, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";
import { date, nowSeconds, utcDate } from "../../ui/format.js";

function secretPages() {
  return pages(
    "secretsmanager:ListSecrets",
    { MaxResults: 100, IncludePlannedDeletion: true, SortBy: "name", SortOrder: "asc" },
    (response) => response.SecretList,
  );
}

/** @param {Secret} secret */
export const secretKey = (secret) => keyLink(secret.KmsKeyId || "alias/aws/secretsmanager");

/** The next rotation date stays in the past after a rotation fails. @param {Secret} secret */
export function rotationBadge({ RotationEnabled, NextRotationDate = Infinity }) {
  if (NextRotationDate <= nowSeconds()) return status("danger", "Overdue");
  return stateBadge(RotationEnabled ? "Enabled" : "Disabled");
}

export function secretList() {
  const create = `${href(["secrets"])}?create`;
  const list = searchableTable({
    label: "Secrets",
    searchLabel: "Search secrets",
    columns: [
      [
        "Secret name",
        (secret) => [
          link(secret.Name, href(["secrets", secret.Name])),
          " ",
          secret.DeletedDate && stateBadge("PendingDeletion"),
          h("small", {}, secret.Description),
        ],
      ],
      ["Encryption key", secretKey],
      ["Rotation", rotationBadge],
      ["Last changed", (secret) => date(secret.LastChangedDate)],
      ["Last retrieved (UTC)", (secret) => utcDate(secret.LastAccessedDate)],
    ],
    source: secretPages,
    text: (secret) =>
      [secret.Name, secret.Description, ...(secret.Tags ?? []).map((tag) => `${tag.Key}=${tag.Value}`)].join("\n"),
    empty: () =>
      emptyState(
        "No secrets",
        "This account has no secrets in this Region.",
        linkButton("Create your first secret", create),
      ),
  });
  return page(
    {
      title: "Secrets",
      description: "Passwords, tokens and other values that Secrets Manager encrypts under your keys.",
      actions: linkButton("Create secret", create, "primary"),
    },
    card(list.element),
  );
}

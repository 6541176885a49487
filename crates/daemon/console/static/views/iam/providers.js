// The OpenID Connect providers that the server trusts, and those that the account has created in IAM.

import { pages } from "../../api/pages.js";
import { card, chips, emptyState, mono, page, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";

/** @type {Record<IdentityProvider["Source"], string>} */
const SOURCES = {
  Configuration: "The server's configuration",
  Added: "Added by an operator",
  Account: "This account",
};

/** @type {Record<IdentityProvider["State"], [tone: Tone, label: string, reason?: string]>} */
const STATES = {
  Trusted: ["success", "Trusted"],
  Rejected: ["neutral", "Rejected", "This account has deleted the provider in IAM."],
  Overridden: ["warning", "Not used", "The provider that an operator added with this issuer applies instead."],
  NotSetUp: ["warning", "Not set up", "Its tokens are refused until the server's operator adds this issuer."],
};

/** Returns the issuer without its scheme. @param {IdentityProvider} provider */
export const issuerOf = ({ Issuer }) => Issuer.replace(/^https:\/\//, "");

export function providerList() {
  const list = searchableTable({
    label: "Identity providers",
    searchLabel: "Search providers",
    columns: [
      ["Issuer", (provider) => [h("strong", {}, issuerOf(provider)), h("small", {}, mono(provider.Arn))]],
      ["Status", providerStatus],
      ["Audiences", ({ Audiences }) => (Audiences ? chips(Audiences) : "Needs iam:GetOpenIDConnectProvider")],
      ["Source", ({ Source }) => SOURCES[Source]],
    ],
    source: () => pages("strongroom:ListIdentityProviders", {}, (response) => response.Providers),
    text: (provider) => `${provider.Issuer} ${provider.Arn}`,
    empty: () => emptyState("No identity providers"),
  });
  const description =
    "The tokens of a trusted issuer can begin sessions in this account. A role's trust policy decides whom it admits.";
  return page({ title: "Identity providers", description }, card(list.element));
}

/** @param {IdentityProvider} provider */
function providerStatus({ State, Audiences }) {
  if (State === "Trusted" && Audiences?.length === 0) {
    return [status("warning", "No audience"), h("small", {}, "Its tokens are refused until it has an audience.")];
  }
  const [tone, label, reason] = STATES[State];
  return [status(tone, label), reason && h("small", {}, reason)];
}

// The OpenID Connect providers that are registered in IAM.

import { call } from "../../api/client.js";
import { pages } from "../../api/pages.js";
import { card, chips, emptyState, mono, page } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { searchableTable } from "../../ui/filters.js";
import { lazy } from "../../ui/loading.js";

/** Returns the issuer without its scheme. @param {{ Arn: string }} provider */
export const issuerOf = ({ Arn }) => Arn.replace(/^.*?:oidc-provider\//, "");

export function providerList() {
  const list = searchableTable({
    label: "Identity providers",
    searchLabel: "Search providers",
    columns: [
      ["Issuer", (provider) => [h("strong", {}, issuerOf(provider)), h("small", {}, mono(provider.Arn))]],
      ["Audiences", ({ Arn }) => lazy(audiences(Arn))],
    ],
    source: () => pages("iam:ListOpenIDConnectProviders", {}, (response) => response.OpenIDConnectProviderList),
    text: (provider) => provider.Arn,
    empty: () => emptyState("No identity providers"),
  });
  const description = "The OpenID Connect providers of this account. A role's trust policy decides whom it admits.";
  return page({ title: "Identity providers", description }, card(list.element));
}

/** @param {string} OpenIDConnectProviderArn */
async function audiences(OpenIDConnectProviderArn) {
  const { ClientIDList = [] } = await call("iam:GetOpenIDConnectProvider", { OpenIDConnectProviderArn });
  return chips(ClientIDList);
}

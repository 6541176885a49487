// Custom key stores.

import { href } from "../app/router.js";
import { link } from "../ui/buttons.js";
import { card, emptyState, page, stateBadge } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { date } from "../ui/format.js";
import { keyStores, ORIGIN_LABELS } from "./keys/key.js";

export function keyStoreList() {
  const list = searchableTable({
    label: "Custom key stores",
    searchLabel: "Search key stores",
    columns: [
      [
        "Name",
        (store) => [h("strong", {}, store.CustomKeyStoreName), h("small", { class: "mono" }, store.CustomKeyStoreId)],
      ],
      ["Type", (store) => ORIGIN_LABELS[store.CustomKeyStoreType ?? "AWS_CLOUDHSM"]],
      ["Connection state", (store) => [stateBadge(store.ConnectionState), h("small", {}, store.ConnectionErrorCode)]],
      ["Cluster or proxy", backEnd],
      ["Created", (store) => date(store.CreationDate)],
    ],
    source: keyStores,
    text: (store) => `${store.CustomKeyStoreName}\n${store.CustomKeyStoreId}`,
    empty: () =>
      emptyState("No custom key stores", ["Create one with ", h("code", {}, "aws kms create-custom-key-store"), "."]),
  });
  return page(
    {
      title: "Custom key stores",
      description: "Key stores keep the material of KMS keys in an HSM or an external key manager.",
    },
    card(list.element),
  );
}

/** @param {KeyStore} store */
function backEnd({ CloudHsmClusterId: cluster, XksProxyConfiguration: proxy, hasToken }) {
  if (hasToken) return [cluster, h("small", {}, "PKCS#11 token")];
  return cluster ? link(cluster, href(["clusters", cluster])) : [proxy?.UriEndpoint, h("small", {}, proxy?.UriPath)];
}

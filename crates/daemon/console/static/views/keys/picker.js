// A field for the key under which a service encrypts.

import { mapPages } from "../../api/pages.js";
import { keyReference } from "../../app/links.js";
import { picker } from "../../ui/picker.js";
import { shortAlias } from "./key.js";
import { keyPages } from "./search.js";

const USABLE = { manager: "CUSTOMER", state: "Enabled", spec: "SYMMETRIC_DEFAULT" };

/** @param {string} defaultKey The alias of the service's AWS managed key. */
export function encryptionKeyPicker(defaultKey) {
  /** @param {InventoryKey} row */
  function suggestion({ KeyId, Arn, Aliases = [] }) {
    return { name: Aliases.map(shortAlias).join(", ") || KeyId, value: Arn, detail: KeyId };
  }
  const { element, value } = picker(
    "New key",
    `Select a key, or enter its alias, ID or ARN. The default key is ${defaultKey}.`,
    (name) => mapPages(keyPages({ filters: { ...USABLE, name } }), (rows) => rows.map(suggestion)),
    // An empty name would select the default key.
    { pattern: "\\s*\\S+\\s*", "data-invalid": "Select a key, or enter its alias, ID or ARN." },
  );
  return { element, value: () => keyReference(value()) };
}

// Reads the XML responses of IAM, STS and S3. Workers have no DOMParser, and Trusted Types forbid it in the page.

/** Elements whose children form an array. */
const LISTS = new Set([
  "AccessKeyMetadata",
  "AttachedPolicies",
  "Buckets",
  "Certificates",
  "ClientIDList",
  "Groups",
  "InstanceProfiles",
  "MFADevices",
  "OpenIDConnectProviderList",
  "Policies",
  "PolicyGroups",
  "PolicyNames",
  "PolicyRoles",
  "PolicyUsers",
  "Roles",
  "SSHPublicKeys",
  "Tags",
  "Users",
  "Versions",
]);
const TOKEN = /<(\/?)([\w:.-]+)[^>]*?(\/?)>|<[?!][^>]*>|([^<]+)/g;
/** @type {Record<string, string>} */
const ENTITIES = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** @typedef {{ name: string, text: string, children: XmlElement[] }} XmlElement */

/**
 * Returns the children of the root element as an object. Attributes are ignored, and all scalars are strings.
 * @param {string} xml
 * @returns {Record<string, any>}
 */
export function parseXml(xml) {
  /** @type {XmlElement} */
  const document = { name: "", text: "", children: [] };
  const open = [document];
  for (const [, closing, name, empty, text] of xml.matchAll(TOKEN)) {
    const parent = open.at(-1) ?? document;
    if (text) parent.text += decode(text);
    else if (closing) open.pop();
    else if (name) {
      const element = { name, text: "", children: [] };
      parent.children.push(element);
      if (!empty) open.push(element);
    }
  }
  return members(document.children[0] ?? document);
}

/** @param {XmlElement} element */
function members(element) {
  return Object.fromEntries(element.children.map((child) => [child.name, value(child)]));
}

/**
 * @param {XmlElement} element
 * @returns {unknown}
 */
function value(element) {
  if (LISTS.has(element.name)) return element.children.map(value);
  return element.children.length > 0 ? members(element) : element.text;
}

/** @param {string} text */
function decode(text) {
  return text.replace(/&(?:#(x?[\da-f]+)|(\w+));/gi, (entity, number, name) =>
    number ? String.fromCodePoint(Number(`0${number}`)) : (ENTITIES[name] ?? entity),
  );
}

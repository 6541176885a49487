// Converts between a secret's text and its fields. A field keeps its JSON source, so numbers and escapes survive.

/** @typedef {{ name: string, json: string }} Field */

/**
 * Returns the members of a JSON object in their order, or undefined for other text and for repeated names.
 * @param {string} text
 * @returns {Field[] | undefined}
 */
export function parseFields(text) {
  if (!isJson(text) || !text.trimStart().startsWith("{")) return undefined;
  /** @type {Field[]} */
  const fields = [];
  let [depth, start, colon] = [0, 0, 0];
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\],:]/g)) {
    if (depth === 1 && token === ":") colon = index;
    if (depth === 1 && [",", "}"].includes(token) && colon > start) {
      fields.push({ name: JSON.parse(text.slice(start + 1, colon)), json: text.slice(colon + 1, index).trim() });
    }
    if (["{", "["].includes(token)) depth++;
    if (depth === 1 && ["{", ","].includes(token)) start = index;
    if (["}", "]"].includes(token)) depth--;
  }
  return hasUniqueNames(fields) ? fields : undefined;
}

/** @param {Field[]} fields */
export function formatFields(fields) {
  return `{${fields.map(({ name, json }) => `${JSON.stringify(name)}:${json}`).join(",")}}`;
}

/** @param {Field[]} fields */
const hasUniqueNames = (fields) => new Set(fields.map(({ name }) => name)).size === fields.length;

/** @param {Field} field */
export const isText = ({ json }) => json.startsWith('"');

/**
 * Returns a string without its quotes and escapes, and any other value as JSON.
 * @param {Field} field
 * @returns {string}
 */
export const plainValue = (field) => (isText(field) ? JSON.parse(field.json) : field.json);

/** @param {string} text */
export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

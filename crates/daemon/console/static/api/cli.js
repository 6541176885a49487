// Formats a change as an AWS CLI command for a POSIX shell. It names this server, so that it never reaches AWS.

/** The CLI would read these values as an option, a file or a URL. */
const NOT_LITERAL = /^(-|(fileb?|https?):\/\/)/;

/** The value of a binary or secret parameter, which the CLI reads from a file. */
export class FileArgument {
  /**
   * @param {string} name
   * @param {"fileb" | "file"} [scheme] `file` is for text.
   */
  constructor(name, scheme = "fileb") {
    this.url = `${scheme}://${name}`;
  }
}

/**
 * @param {Change} change
 * @param {string} region
 */
export function cliCommand({ operation, input }, region) {
  const [service, action] = operation.split(":");
  const members = Object.entries(input).filter(([, value]) => value !== undefined);
  const asJson = members.filter(([, value]) =>
    [value].flat().some((item) => typeof item === "string" && NOT_LITERAL.test(item)),
  );
  const options = members
    .filter((member) => !asJson.includes(member))
    .map(([name, value]) => option(kebabCase(name), value));
  if (asJson.length > 0) options.push(`--cli-input-json ${quote(JSON.stringify(Object.fromEntries(asJson)))}`);
  return [
    `aws ${service} ${kebabCase(action)} --endpoint-url ${quote(location.origin)} --region ${quote(region)}`,
    ...options,
  ].join(" \\\n  ");
}

/**
 * @param {string} name
 * @param {unknown} value
 */
function option(name, value) {
  if (typeof value === "boolean") return value ? `--${name}` : `--no-${name}`;
  if (value instanceof FileArgument) return `--${name} ${quote(value.url)}`;
  return `--${name} ${quote(typeof value === "object" ? JSON.stringify(value) : String(value))}`;
}

/** Quotes one word for a POSIX shell. @param {string} text */
export function quote(text) {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** @param {string} name */
function kebabCase(name) {
  return name.replace(/(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, "-").toLowerCase();
}

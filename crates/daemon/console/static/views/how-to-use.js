// The lines that use a key, secret or parameter with the `strongroom` command, the AWS CLI and boto3.

import { FileArgument, cliCommand, quote } from "../api/cli.js";
import { route } from "../app/router.js";
import { codeBlock, panel } from "../ui/content.js";
import { h } from "../ui/dom.js";

/**
 * @typedef {object} Example
 * @property {string} operation Such as "kms:Encrypt".
 * @property {Record<string, string | boolean | FileArgument>} input
 * @property {string[]} result The path to the member of the response that is printed.
 * @property {[words: string[], operand: string]} [command] The arguments of `strongroom`.
 */

/** @param {string} name The name, or the ARN of another account's secret. */
export function secretUsage(name) {
  return usagePanel({
    operation: "secretsmanager:GetSecretValue",
    input: { SecretId: name },
    result: ["SecretString"],
    command: [["secret", "get"], name],
  });
}

/** @param {string} name */
export function parameterUsage(name) {
  return usagePanel({
    operation: "ssm:GetParameter",
    input: { Name: name, WithDecryption: true },
    result: ["Parameter", "Value"],
    command: [["parameter", "get"], name],
  });
}

/** @param {Example} example */
export function usagePanel({ operation, input, result, command }) {
  const { region } = route();
  const aws = cliCommand({ operation: /** @type {Operation} */ (operation), input }, region);
  /** @type {(title: string, text: string) => Child} */
  const block = (title, text) => h("div", { class: "statement" }, h("h3", {}, title), codeBlock(title, text));
  return panel(
    { title: "How to use it", description: "First load your settings file, which has your access key." },
    command && block("strongroom", strongroomLine(command, region)),
    block("AWS CLI", `${aws} \\\n  --query ${result.join(".")} --output text`),
    block("boto3", python(operation, input, result, region)),
  );
}

/**
 * @param {[string[], string]} command
 * @param {string} region
 */
function strongroomLine([words, operand], region) {
  const options = ["--region", region];
  const rest = operand.startsWith("-") ? [...options, "--", operand] : [operand, ...options];
  return ["strongroom", ...words, ...rest].map(quote).join(" ");
}

/**
 * Like the line of the AWS CLI, it names this server, so that it never reaches AWS.
 * @param {string} operation
 * @param {Example["input"]} input
 * @param {string[]} result
 * @param {string} region
 */
function python(operation, input, result, region) {
  const [service, action] = operation.split(":");
  const method = action.replace(/(?<=.)(?=[A-Z])/g, "_").toLowerCase();
  const members = Object.entries(input).map(([name, value]) => `${name}=${literal(value)}`);
  return [
    "import boto3",
    `client = boto3.client(${literal(service)}, endpoint_url=${literal(location.origin)}, region_name=${literal(region)})`,
    `result = client.${method}(${members.join(", ")})${result.map((name) => `[${literal(name)}]`).join("")}`,
  ].join("\n");
}

/** Python reads a JSON string as the same text. @param {Example["input"][string]} value @returns {string} */
function literal(value) {
  if (value instanceof FileArgument) return `open(${literal(value.url.replace(/^\w+:\/\//, ""))}, "rb").read()`;
  if (typeof value === "boolean") return value ? "True" : "False";
  return JSON.stringify(value);
}

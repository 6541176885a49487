import js from "@eslint/js";
import globals from "globals";

const MARKUP_SINKS = ["innerHTML", "outerHTML", "insertAdjacentHTML", "setHTMLUnsafe", "srcdoc", "cookie"];
const STORAGE = ["localStorage", "sessionStorage", "indexedDB", "caches"];

export default [
  js.configs.recommended,
  {
    rules: {
      eqeqeq: "error",
      "no-console": "error",
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-new-func": "error",
      "no-shadow": "error",
      "no-var": "error",
      "prefer-const": "error",
      curly: ["error", "multi-line"],
      "max-depth": ["error", 3],
      "max-lines-per-function": ["error", { max: 70, skipComments: true }],
      "no-restricted-properties": ["error", ...MARKUP_SINKS.map((property) => ({ property }))],
      "no-restricted-globals": ["error", ...STORAGE],
    },
  },
  { ignores: ["static/worker/**"], languageOptions: { globals: globals.browser } },
  { files: ["static/worker/**"], languageOptions: { globals: globals.worker } },
  {
    // Only the worker talks to the API. The page fetches nothing but its configuration.
    ignores: ["static/worker/request.js", "static/api/configuration.js"],
    rules: { "no-restricted-globals": ["error", ...STORAGE, "fetch", "XMLHttpRequest"] },
  },
  { files: ["static/worker/sso.js"], rules: { "no-restricted-globals": ["error", ...STORAGE] } },
  { files: ["static/worker/storage.js"], rules: { "no-restricted-globals": ["error", "fetch", "XMLHttpRequest"] } },
];

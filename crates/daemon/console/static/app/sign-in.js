// The sign-in page. Credentials pass to the worker and leave the page with the form.

import { request } from "../api/worker.js";
import { button, submitButton } from "../ui/buttons.js";
import { disclosure, note, notice } from "../ui/content.js";
import { fill, h } from "../ui/dom.js";
import { editor, field, input, optionalLabel } from "../ui/fields.js";
import { form } from "../ui/form.js";
import { switchRoleForm } from "./account-menu.js";
import { mfaFields } from "./credential-fields.js";
import { route } from "./router.js";

const ENDINGS = { expired: "Your session has expired", revoked: "Your credentials are no longer valid" };

/**
 * @param {Config} config
 * @param {SessionState["ended"]} ended
 */
export function signInPage({ development, signIn }, ended) {
  document.title = "Sign in · Strongroom";
  const methods = [accessKeyForm(), tokenForm()];
  const labels = ["Use an OpenID Connect token", "Use an access key"];
  const method = h("div", {}, methods[0]);
  const toggle = h("button", { type: "button", class: "link-button" }, labels[0]);
  toggle.addEventListener("click", () => {
    const next = method.contains(methods[0]) ? 1 : 0;
    fill(method, methods[next]);
    fill(toggle, labels[next]);
    method.querySelector("input")?.focus();
  });
  return frame(
    h("h1", {}, "Sign in"),
    ended &&
      h(
        "div",
        { role: "alert" },
        notice("warning", ENDINGS[ended], "Sign in again with the same identity to keep your unsaved input."),
      ),
    signIn && ssoLink(signIn),
    development && developmentForm(development),
    method,
    toggle,
  );
}

/**
 * Asks for what the role of the expired session needs, usually an MFA code.
 * @param {string} roleArn
 * @param {Session} session
 */
export function resumeRolePage(roleArn, { name }) {
  const stay = button(`Continue as ${name}`, () => request({ type: "leaveRole" }), "plain");
  return frame(
    h("h1", {}, "Return to your role"),
    note("The role could not be assumed again automatically. Your unsaved input is kept only if you return to it."),
    switchRoleForm(roleArn, stay),
  );
}

/** @param {Error} error Why the console cannot start. */
export function unavailablePage(error) {
  return frame(
    h("h1", {}, "The console cannot start"),
    notice("danger", undefined, error.message),
    button("Retry", () => location.reload()),
  );
}

/** @param {Child[]} content */
export function frame(...content) {
  const brand = h("p", { class: "brand" }, h("img", { src: "/icon.svg", alt: "" }), "Strongroom");
  return h(
    "main",
    { class: "sign-in" },
    brand,
    h("div", { class: "sign-in-card" }, content),
    h("p", {}, "Your browser signs each request. Your secret access key is never sent or stored."),
  );
}

/** @param {SignInSettings} settings */
function ssoLink({ label }) {
  const attributes = { class: "button primary sso", href: "/sso.html", target: "_blank" };
  return [h("a", attributes, `Sign in with ${label}`), h("p", { class: "divider" }, "or")];
}

/** @param {NonNullable<Config["development"]>} credentials */
function developmentForm(credentials) {
  const element = form({
    content: note("This is a development server. It has a root user with a well-known access key."),
    actions: submitButton("Continue as development root"),
    submit: () =>
      request({ type: "signIn", ...credentials, sessionToken: "", mfaCode: "", mfaDevice: "", region: route().region }),
  });
  return [element, h("p", { class: "divider" }, "or")];
}

function accessKeyForm() {
  const id = input({
    name: "username",
    autocomplete: "username",
    required: true,
    pattern: "\\s*[\\w\\-.]+\\s*",
    "data-invalid": "Enter an access key ID, which consists of letters and digits.",
  });
  const secret = input({ name: "password", type: "password", autocomplete: "current-password", required: true });
  const token = input({
    pattern: "\\s*[!-~]+\\s*",
    "data-invalid": "A session token has no spaces or accented letters.",
  });
  const mfa = mfaFields();
  return form({
    content: [
      field("Access key ID", id),
      field("Secret access key", secret, "IAM passwords do not work here."),
      mfa.code,
      disclosure(
        "More options",
        mfa.device,
        field(optionalLabel("Session token"), token, "For temporary credentials."),
      ),
    ],
    actions: submitButton("Sign in"),
    submit: () =>
      request({
        type: "signIn",
        accessKeyId: id.value.trim(),
        secretAccessKey: secret.value.trim(),
        sessionToken: token.value.trim(),
        region: route().region,
        ...mfa.value(),
      }),
  });
}

function tokenForm() {
  const role = input({
    required: true,
    pattern: "\\s*arn:[^:]+:iam::\\d{12}:role/\\S+\\s*",
    "data-invalid": "Enter an ARN such as arn:aws:iam::111122223333:role/name.",
  });
  const token = editor("", 5);
  return form({
    content: [
      field("Role ARN", role),
      field("ID token", token, "A token from an identity provider that the role trusts."),
    ],
    actions: submitButton("Sign in"),
    submit: () =>
      request({
        type: "signInWithToken",
        roleArn: role.value.trim(),
        token: token.value.trim(),
        region: route().region,
      }),
  });
}

// Explains a hypothetical call.

import { keyReference } from "../../app/links.js";
import { principalArn } from "../../app/principals.js";
import { href, parameter, route } from "../../app/router.js";
import { submitButton } from "../../ui/buttons.js";
import { card, emptyState, page, panel } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { field, input, optionalLabel } from "../../ui/fields.js";
import { form } from "../../ui/form.js";
import { slot } from "../../ui/loading.js";
import { contextEditor, explanation, toContext } from "./explanation.js";

const CONTEXT_PREFIX = "context.";

/**
 * Returns the address of an explanation.
 * @param {{ principal: string, action: string, resource?: string, context: [string, string][] }} question
 */
export function explainHref({ context, ...question }) {
  const pairs = new URLSearchParams(context.map(([key, value]) => [CONTEXT_PREFIX + key, value]));
  return href(["explain"], question) + (pairs.size > 0 ? `&${pairs}` : "");
}

/**
 * The server finds a secret or parameter by its name, but a key only by its whole alias.
 * @param {{ action: string, resource?: string }} question
 */
function resourceName({ action, resource }) {
  return resource && resource !== "*" && /^kms:/i.test(action) ? keyReference(resource) : resource;
}

export function explainPage() {
  const principal = input({ value: parameter("principal"), required: true });
  const action = input({ value: parameter("action"), required: true, placeholder: "kms:Decrypt" });
  const resource = input({ value: parameter("resource"), placeholder: "alias/name" });
  const given = [...route().query].filter(([name]) => name.startsWith(CONTEXT_PREFIX));
  const context = contextEditor(given.map(([name, value]) => [name.slice(CONTEXT_PREFIX.length), value]));
  const result = slot();
  result.element.ariaLive = "polite";

  function explain() {
    const question = {
      principal: principal.value.trim(),
      action: action.value.trim(),
      resource: resource.value.trim() || undefined,
      context: context.value(),
    };
    history.replaceState(null, "", explainHref(question));
    return result.show(async () =>
      explanation({
        Principal: await principalArn(question.principal),
        Action: question.action,
        Resource: resourceName(question),
        Context: toContext(question.context),
      }),
    );
  }

  if (principal.value && action.value) explain();
  else {
    result.show(() =>
      emptyState(
        "No call to explain yet",
        "Enter a principal and an action, or follow the link of a denied call in the event history.",
      ),
    );
  }
  const content = [
    field(
      "Principal",
      principal,
      "The name or ARN of a user or role in this account, the ARN of a session, or a service name.",
    ),
    field("Action", action),
    field(
      optionalLabel("Resource"),
      resource,
      "The name of a key, secret or parameter, or the ARN of any resource in this account.",
    ),
    h("fieldset", {}, h("legend", {}, optionalLabel("Request context")), context.element),
  ];
  return page(
    {
      title: "Explain access",
      description: "Check whether a call is allowed, and why. Nothing is called or changed.",
    },
    h(
      "div",
      { class: "split" },
      card(form({ content, actions: submitButton("Explain"), submit: explain })),
      panel(
        {
          title: "Decision",
          description: "For this request only, under the current policies and without session policies.",
        },
        result.element,
      ),
    ),
  );
}

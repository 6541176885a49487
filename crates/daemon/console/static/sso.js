// The tab that visits the identity provider and receives its redirect. The console's own tabs stay open meanwhile, so
// they keep their unsaved input.

import { connect, request } from "./api/worker.js";
import { route } from "./app/router.js";
import { frame } from "./app/sign-in.js";
import { button, linkButton, submitButton } from "./ui/buttons.js";
import { note } from "./ui/content.js";
import { h } from "./ui/dom.js";
import { field, select } from "./ui/fields.js";
import { form } from "./ui/form.js";
import { problem } from "./ui/problem.js";

const RETRY = "?retry";

async function start() {
  const query = location.search;
  // The authorization code must not stay in the history.
  history.replaceState(null, "", location.pathname);
  show("Signing in", note("Waiting for the identity provider."));
  await connect(() => {});
  const isRetry = query === RETRY;
  if (!query || isRetry) return location.replace(await request({ type: "beginSso", isRetry }));
  /** @type {RoleOffer} */
  const offer = await request({ type: "redeemSso", query });
  return offer.roles.length === 1 ? assume(offer, offer.roles[0]) : showRoles(offer);
}

/** @param {RoleOffer} offer */
function showRoles(offer) {
  const role = select(
    offer.roles.map((arn) => [arn, `${arn.split("/").at(-1)} (${arn.split(":")[4]})`]),
    offer.previousRole,
  );
  const content = [note(`You are signing in as ${offer.person}.`), field("Role", role)];
  show("Choose a role", form({ content, actions: submitButton("Continue"), submit: () => assume(offer, role.value) }));
  role.focus();
}

/**
 * @param {RoleOffer} offer
 * @param {string} roleArn
 */
async function assume({ id }, roleArn) {
  await request({ type: "finishSso", id, roleArn, region: route().region });
  window.close();
  // A browser may refuse to close the tab.
  if (!window.closed) location.replace("/");
}

/**
 * @param {string} title
 * @param {Child} content
 */
function show(title, content) {
  document.body.replaceChildren(frame(h("h1", {}, title), content));
}

start().catch((error) => {
  const retry = button("Try again", () => location.replace(RETRY));
  show("Sign-in failed", problem(error, [retry, linkButton("Open the console", "/")]));
  retry.focus();
});

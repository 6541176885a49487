// Starts the console, and switches between the sign-in page and the views as the session changes.

import { setCallGuard } from "./api/client.js";
import { readConfig } from "./api/configuration.js";
import { connect, disconnect } from "./api/worker.js";
import { refuseDeniedRead } from "./app/offers.js";
import { setDefaultRegion } from "./app/router.js";
import { createShell } from "./app/shell.js";
import { resumeRolePage, signInPage, unavailablePage } from "./app/sign-in.js";
import { announceUnsaved, confirmUnload, mayLeave } from "./app/unsaved.js";

/** @type {(ReturnType<typeof createShell> & { arn: string, owner: string }) | undefined} */
let shell;

async function start() {
  if (!window.isSecureContext) {
    throw new Error("Browsers sign requests only on secure pages. Open the console over HTTPS, or at 127.0.0.1.");
  }
  if (!("SharedWorker" in window)) {
    throw new Error("This browser has no shared workers. Use a current desktop browser.");
  }
  const config = await readConfig();
  setDefaultRegion(config.region);
  setCallGuard(refuseDeniedRead);
  window.addEventListener("hashchange", (event) => mayLeave(event) && shell?.render());
  window.addEventListener("beforeunload", confirmUnload);
  window.addEventListener("blur", announceUnsaved);
  await connect((state) => show(config, state));
}

/**
 * A document serves one person. An expired session only suspends the view, so that the same person finds their input
 * again. A sign-out or another person's sign-in discards the document, with its pending calls, timers and caches.
 * @param {Config} config
 * @param {SessionState} state
 */
function show(config, { session, ended, interruptedRole }) {
  if (shell && (session ? session.owner !== shell.owner : !ended)) {
    disconnect();
    // Without its forms, the page does not ask before it unloads.
    document.body.replaceChildren();
    location.reload();
  } else if (!session) {
    shell?.suspend();
    document.body.replaceChildren(signInPage(config, ended));
    /** @type {HTMLElement | null} */ (document.querySelector(config.signIn ? "a.button" : "input"))?.focus();
  } else if (interruptedRole) {
    document.body.replaceChildren(resumeRolePage(interruptedRole, session));
    document.querySelector("input")?.focus();
  } else if (shell?.arn === session.arn) {
    if (shell.element.isConnected) return;
    document.body.replaceChildren(shell.element);
    shell.resume();
  } else {
    shell = { ...createShell(config), arn: session.arn, owner: session.owner };
    document.body.replaceChildren(shell.element);
    shell.render();
  }
}

start().catch((error) => document.body.replaceChildren(unavailablePage(error)));

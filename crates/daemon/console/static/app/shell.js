// The frame around every view: top bar, navigation and main area.

import { ApiError } from "../api/error.js";
import { button, iconButton, linkButton } from "../ui/buttons.js";
import { card, emptyState, page } from "../ui/content.js";
import { fill, h, uniqueId } from "../ui/dom.js";
import { failureArea, flashArea } from "../ui/flash.js";
import { icon } from "../ui/icons.js";
import { skeleton } from "../ui/loading.js";
import { problem } from "../ui/problem.js";
import { accountMenu } from "./account-menu.js";
import { goTo } from "./go-to.js";
import { readPageAccess } from "./offers.js";
import { may } from "./own-access.js";
import { regionMenu } from "./region-menu.js";
import { href, reload, route } from "./router.js";
import { NAVIGATION, resolve } from "./routes.js";
import { confirmReload } from "./unsaved.js";

const UNREACHABLE = new ApiError({ code: "NetworkError", message: "The page could not be loaded." });

/** @param {Config} config */
export function createShell(config) {
  const main = h("main", { tabindex: -1 });
  const sidebar = h("nav", { id: uniqueId(), class: "sidebar", "aria-label": "Main" });
  const toggle = iconButton("menu", "Navigation", () => (toggle.ariaExpanded = String(toggle.ariaExpanded !== "true")));
  toggle.classList.add("sidebar-toggle");
  toggle.setAttribute("aria-controls", sidebar.id);
  const home = h("a", { class: "brand" }, h("img", { src: "/icon.svg", alt: "" }), h("span", {}, "Strongroom"));
  const region = h("div");
  const skip = h("button", { type: "button", class: "button skip", onclick: () => main.focus() }, "Skip to content");
  const mode = config.development && h("span", { class: "mode" }, "Development");
  const header = h("header", { class: "topbar" }, skip, toggle, home, mode, goTo(), region, accountMenu());
  const element = h("div", { class: "shell" }, header, sidebar, main);
  element.addEventListener("click", reloadOnCurrentLink);
  let generation = 0;
  let renderedAddress = "";

  async function render() {
    if (!element.isConnected) return;
    const mine = ++generation;
    const target = resolve(route());
    toggle.ariaExpanded = "false";
    home.href = href(["home"]);
    fill(region, regionMenu());
    fill(flashArea);
    const outlet = h("div", { "aria-busy": "true" }, h("div", { class: "page" }, card(skeleton())));
    fill(main, failureArea, flashArea, outlet);
    window.scrollTo(0, 0);
    await readPageAccess();
    if (mine !== generation) return;
    fill(sidebar, navigation(target.section), h("p", { class: "version" }, `Version ${config.version}`));
    const content = await open(target);
    if (mine !== generation) return;
    outlet.ariaBusy = null;
    fill(outlet, content);
    announce();
  }

  function announce() {
    if (!element.isConnected) return;
    const heading = main.querySelector("h1");
    document.title = `${heading?.textContent} · Strongroom`;
    if (!header.querySelector("input:focus")) heading?.focus({ preventScroll: true });
  }

  function suspend() {
    if (element.isConnected) renderedAddress = location.hash;
  }

  /** Continues the suspended view. A dialog that was detached must be opened again to be modal. */
  function resume() {
    if (renderedAddress !== location.hash) return void render();
    announce();
    main.querySelectorAll(".form-feedback .session-ended").forEach((error) => error.remove());
    for (const dialog of main.querySelectorAll("dialog")) {
      dialog.removeAttribute("open");
      dialog.showModal();
    }
  }

  return { element, render, suspend, resume };
}

/** A link to the current address fires no hashchange event. @param {MouseEvent} event */
function reloadOnCurrentLink({ target, ctrlKey, metaKey, shiftKey }) {
  const anchor = target instanceof Element && target.closest("a");
  if (anchor && anchor.href === location.href && !(ctrlKey || metaKey || shiftKey)) confirmReload();
}

/** @param {ReturnType<typeof resolve>} target */
async function open({ section, id, view }) {
  if (!section || !view) {
    const start = linkButton("Go to Home", href(["home"]));
    return page({ title: "Page not found" }, card(emptyState("There is no page at this address", undefined, start)));
  }
  try {
    return await view();
  } catch (error) {
    const parents = id ? [/** @type {[string, string]} */ ([section.label, href([section.name])])] : undefined;
    return page(
      { title: id ?? section.label, parents },
      // Browsers remember a failed import until the document is loaded again.
      isModuleError(error)
        ? problem(
            UNREACHABLE,
            button("Retry", () => location.reload()),
          )
        : problem(error, button("Retry", reload)),
    );
  }
}

/** @param {import("./routes.js").Section | undefined} current */
function navigation(current) {
  return NAVIGATION.map(([group, all]) => {
    const sections = all.filter(({ needs }) => !needs || may(...needs));
    if (sections.length === 0) return undefined;
    const id = uniqueId();
    const links = sections.map((section) =>
      h(
        "li",
        {},
        h(
          "a",
          { href: href([section.name]), "aria-current": section === current && "page" },
          icon(section.icon),
          section.label,
        ),
      ),
    );
    return [h("p", { id }, group), h("ul", { "aria-labelledby": id }, links)];
  });
}

/** Browsers word a failed import differently, but all mention the module. @param {unknown} error */
function isModuleError(error) {
  return error instanceof TypeError && /\bmodule\b/.test(error.message);
}

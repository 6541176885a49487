"""Follows every link that the console offers to a person, and presses every button with a valid input."""

import re
from collections import defaultdict
from urllib.parse import parse_qs

from console_page import Console

OFFERS = """() => {
  const shown = (selector) => [...document.querySelectorAll(selector)].filter((each) => !each.closest("[hidden]"));
  return {
    address: location.hash,
    links: shown(":is(.sidebar, main) a[href^='#']").map((link) => link.hash),
    buttons: shown(BUTTONS).map((button) => [button.textContent, button.closest("[role=tabpanel]") !== null]),
  };
}"""
PRESS = """(label) => {
  const all = [...document.querySelectorAll(BUTTONS)].filter((each) => !each.closest("[hidden]"));
  const button = all.find((each) => each.textContent === label);
  if (button?.type !== "submit") button?.click();
  return button?.type;
}"""
# The last form is that of the dialog, if one is open. Its name tells the steps of a task apart.
NEXT_FORM = """() => {
  const form = [...document.querySelectorAll("main form")].at(-1);
  const parts = [form?.closest("dialog")?.querySelector("h2"), document.querySelector("[aria-current=step]")];
  return form && [...parts, form.querySelector("[type=submit]")].map((part) => part?.textContent).join();
}"""
SUBMIT = """(values) => {
  const form = [...document.querySelectorAll("main form")].at(-1);
  for (const control of form.querySelectorAll("input, textarea")) {
    // A new name keeps the folder that the form proposes.
    const unique = `${/.*\\//.exec(control.value) ?? ""}new-${crypto.randomUUID()}`;
    const label = control.labels[0]?.textContent.trim();
    const typed = label?.startsWith("Confirm the") ? control.parentElement.querySelector("strong").textContent : null;
    const value = values[`${form.closest("dialog")?.querySelector("h2").textContent}: ${label}`] ?? values[label];
    if (control.type === "checkbox") control.checked ||= control.required || label in values;
    else control.value = typed ?? value?.replace("UNIQUE", unique) ?? control.value;
    control.dispatchEvent(new Event(control.type === "checkbox" ? "change" : "input"));
  }
  form.requestSubmit();
}"""
PROBLEMS = """() => [...document.querySelectorAll("main .notice[role=alert], main [aria-invalid=true]")]
  .map((each) => each.textContent || `${each.labels[0].textContent} is invalid`)"""
# The console's own event leaves an edited form without asking.
VISIT = """(address) => {
  history.pushState(null, "", address);
  dispatchEvent(new HashChangeEvent("hashchange"));
}"""
BUTTONS = '"main button:not([role=tab], [popovertarget], .icon-button)"'
# Every event has a page, and the tour adds events.
ALIKE = re.compile(r"^(#/[^/]+/(?:audit|explain))/[^/?]+")
# These buttons take away what others act on, so they are pressed last, in this order.
ENDINGS = ["Move", "Revoke", "Remove", "Detach", "Deactivate", "Show plan", "Disable", "Delete$", "Delete", "Schedule"]


class Tour:
    def __init__(self, console: Console) -> None:
        self.console, self.page = console, console.page
        self.addresses: list[str] = []
        # The addresses that offer each button, by the kind of their page and the button's label.
        self.buttons: dict[tuple[str, str], list[str]] = defaultdict(list)
        self.problems: list[tuple[str, str]] = []

    def follow_links(self) -> None:
        pending, seen = ["#/us-east-1/home"], set()
        while pending:
            address = pending.pop(0)
            path, _, query = ALIKE.sub(r"\1/*", address).partition("?")
            # The tabs of a page are opened together.
            identity = (path, *sorted(f"{name}={value if name == 'folder' else ''}" for name, value in options(query)))
            if identity in seen:
                continue
            seen.add(identity)
            self.visit(address)
            tabs = self.page.locator("[role=tab][aria-selected=false]").element_handles()
            pending += self.note_offers()
            for tab in tabs:
                tab.evaluate("(tab) => tab.click()")
                self.console.settle()
                pending += self.note_offers()

    def press_buttons(self, values: dict[str, str], spared: re.Pattern[str]) -> None:
        """`values` fills the fields by their label, which can follow a dialog's title. A checkbox among them is
        selected. `spared` matches the addresses and labels that are left alone."""
        for kind, label in sorted(self.buttons, key=lambda button: rank(button[1])):
            addresses = [address for address in self.buttons[kind, label] if not spared.search(f"{address} {label}")]
            if addresses and not any(self.press(address, label, values) for address in addresses):
                self.problems.append((f"{kind} {label}", "The button has gone."))

    def press(self, address: str, label: str, values: dict[str, str]) -> bool:
        """Completes the forms that a button leads to. Returns false if the page no longer has the button."""
        self.visit(address)
        before = self.page.evaluate(NEXT_FORM)
        kind = self.page.evaluate(PRESS.replace("BUTTONS", BUTTONS), label)
        done = [None, before] if kind == "button" else [None]
        while kind and self.is_untroubled(f"{address} {label}"):
            form = self.page.evaluate(NEXT_FORM)
            if form in done or self.page.url.partition("?")[0] != self.console.url.rstrip("/") + "/" + path_of(address):
                break
            done.append(form)
            self.page.evaluate(SUBMIT, values)
        return kind is not None

    def visit(self, address: str) -> None:
        self.page.evaluate(VISIT, address)
        self.console.settle()

    def note_offers(self) -> list[str]:
        offers = self.page.evaluate(OFFERS.replace("BUTTONS", BUTTONS))
        address = offers["address"]
        self.addresses.append(address)
        self.is_untroubled(address)
        section, *rest = path_of(address).split("/")[2:]
        tab = parse_qs(address.partition("?")[2]).get("tab", [])
        for label, is_in_tab in dict.fromkeys(map(tuple, offers["buttons"])):
            kind = "/".join([section, *(["*"] if rest else []), *rest[1:], *(tab if is_in_tab else [])])
            self.buttons[kind, label].append(address)
        return list(offers["links"])

    def is_untroubled(self, place: str) -> bool:
        self.console.settle()
        problems = self.page.evaluate(PROBLEMS)
        self.problems += [(place, problem) for problem in problems]
        return not problems


def path_of(address: str) -> str:
    return address.partition("?")[0]


def options(query: str) -> list[tuple[str, list[str]]]:
    return [(name, value) for name, value in parse_qs(query, keep_blank_values=True).items() if name != "tab"]


def rank(label: str) -> int:
    return next((index for index, ending in enumerate(ENDINGS) if re.match(ending, label)), -1)

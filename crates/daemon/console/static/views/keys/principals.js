// Selects key administrators and key users from the account's users and roles, or by name or ARN.

import { cachePages, concatPages, mapPages } from "../../api/pages.js";
import { principalArn } from "../../app/principals.js";
import { button, iconButton } from "../../ui/buttons.js";
import { emptyState, note, status } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { checkbox, field, input, showError } from "../../ui/fields.js";
import { matches, noMatches, searchBox } from "../../ui/filters.js";
import { InputError } from "../../ui/problem.js";
import { pagedTable } from "../../ui/table.js";
import { rolePages, userPages } from "../iam/directory.js";
import { isDeletedPrincipal } from "./deleted-principals.js";

/** @typedef {{ name: string, type: string, Arn: string, Path: string }} Principal */

const PAGE_SIZE = 8;

/**
 * The two parts of a form for a key's permissions.
 * @param {import("./policy.js").Permissions} initial
 */
export function permissionFields(initial) {
  const directory = principalDirectory();
  const administrators = principalPicker("key administrators", directory, initial.administrators);
  const users = principalPicker("key users", directory, initial.users);
  const deletion = checkbox("Allow key administrators to delete this key", { checked: initial.canDelete });
  return {
    administrators: [
      note(
        "Key administrators manage the key. This policy does not allow them to use it, but IAM policies can, and administrators can change this policy or create grants.",
      ),
      administrators.element,
      deletion.element,
      note("This includes imported key material. If you clear this option, IAM policies can still allow deletion."),
    ],
    users: [
      note(
        "Key users can use the key in cryptographic operations. If you add another account, its IAM policies decide who there can use the key.",
      ),
      users.element,
    ],
    /** @returns {import("./policy.js").Permissions} */
    value: () => ({
      administrators: administrators.value(),
      canDelete: deletion.control.checked,
      users: users.value(),
    }),
  };
}

/** The account's users and roles, read once for both pickers. */
function principalDirectory() {
  return cachePages(() =>
    concatPages(
      mapPages(userPages(), (page) =>
        page.map((user) => ({ Arn: user.Arn, Path: user.Path, name: user.UserName, type: "User" })),
      ),
      mapPages(rolePages(), (page) =>
        page.map((role) => ({ Arn: role.Arn, Path: role.Path, name: role.RoleName, type: "Role" })),
      ),
    ),
  );
}

/**
 * @param {string} subject
 * @param {ReturnType<typeof principalDirectory>} directory
 * @param {string[]} initial
 */
function principalPicker(subject, directory, initial) {
  const selected = new Set(initial);
  const tokens = h("ul", { class: "tokens", "aria-label": `Selected ${subject}` });
  let search = "";

  /** @type {(arn: string, isSelected: boolean) => void} */
  function set(arn, isSelected) {
    if (isSelected) selected.add(arn);
    else selected.delete(arn);
    draw();
    tokens.dispatchEvent(new Event("input", { bubbles: true }));
  }

  function draw() {
    /** @param {string} arn */
    const remove = (arn) =>
      iconButton("close", `Remove ${arn}`, () => {
        set(arn, false);
        typed.control.focus();
      });
    fill(
      tokens,
      [...selected].map((arn) =>
        h("li", {}, arn, isDeletedPrincipal(arn) && status("warning", "Deleted"), remove(arn)),
      ),
    );
    for (const box of list.element.querySelectorAll("td input")) {
      if (box instanceof HTMLInputElement) box.checked = selected.has(box.value);
    }
  }

  /** @param {Principal} principal */
  function nameCell({ name, Arn }) {
    const box = checkbox(name, { value: Arn, checked: selected.has(Arn) });
    box.control.addEventListener("change", () => set(Arn, box.control.checked));
    return box.element;
  }

  /** @type {ReturnType<typeof pagedTable>} */
  const list = pagedTable({
    label: `Users and roles to select as ${subject}`,
    columns: [
      ["Name", nameCell],
      ["Path", (principal) => principal.Path],
      ["Type", (principal) => principal.type],
    ],
    source: () => mapPages(directory(), (page) => page.filter(({ name }) => matches(name, search))),
    empty: () =>
      search
        ? noMatches(search)
        : emptyState("No users or roles", "IAM policies can allow principals that you create later."),
    toolbar: searchBox(`Search ${subject}`, "", (text) => {
      search = text;
      list.refresh();
    }),

    pageSize: PAGE_SIZE,
  });
  const typed = arnField(subject, (arn) => set(arn, true));
  draw();
  return { element: [list.element, typed.element, tokens], value: () => [...selected] };
}

/**
 * Text left in this field makes its form invalid, so that a principal is never silently dropped.
 * @param {string} subject
 * @param {(arn: string) => void} onAdd
 */
function arnField(subject, onAdd) {
  const control = input({ placeholder: "Name, ARN or account ID" });

  async function add() {
    const text = control.value.trim();
    if (!text) return showError(control, "Enter the name or ARN of a user or role, or an account ID.");
    control.ariaBusy = "true";
    try {
      const arn = await principalArn(text);
      if (!/^arn:[\w-]+:(iam|sts)::\d{12}:\S+$/.test(arn)) {
        throw new InputError("This is no user or role", "Enter a name, an ARN or an account ID.");
      }
      onAdd(arn);
      if (control.value.trim() === text) control.value = "";
      control.dispatchEvent(new Event("input"));
    } catch (error) {
      showError(
        control,
        error instanceof InputError
          ? `${error.title}. ${error.message}`
          : `The name could not be looked up. Choose Add again, or enter an ARN.`,
      );
    }
    control.ariaBusy = null;
  }
  control.addEventListener("input", () =>
    control.setCustomValidity(control.value ? "Choose Add, or clear this field." : ""),
  );
  control.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !control.value) return;
    event.preventDefault();
    add();
  });
  return {
    control,
    element: h(
      "div",
      { class: "field-with-button" },
      field(`Add ${subject} by name or ARN`, control),
      button("Add", add),
    ),
  };
}

"""Takes a configuration through apply, change, import and destroy. `configurations.py` describes its conventions."""

import pathlib
import re
import shutil

from configurations import Configuration
from tofu import Json, Result, Workspace

FIRST, SECOND = 1, 2
# How the AWS SDK for Go reports an error response. For some types, the provider omits the HTTP status.
API_ERROR = re.compile(
    r"operation error [^:]+: (?P<operation>\w+), (?:https response|, api) error (?P<response>.*)", re.DOTALL
)


def check(configuration: Configuration, folder: pathlib.Path, environment: dict[str, str]) -> None:
    """Runs every step, and reports all their problems together."""
    workspace = Workspace(folder / "main", environment, configuration.files())
    workspace.run("apply", FIRST).checked()
    problems = pending_changes(workspace, FIRST)

    changed = workspace.run("apply", SECOND).checked()
    outputs = workspace.outputs()
    problems += pending_changes(workspace, SECOND)
    problems += untested_types(configuration, changed, outputs)

    if outputs["imports"]:
        problems += import_problems(Workspace(folder / "import", environment, configuration.files()), outputs)
    if configuration.unsupported():
        # A copy of the state keeps half-created resources out of the destroy.
        copy = Workspace(folder / "unsupported", environment, [*configuration.files(), configuration.unsupported_file])
        shutil.copy(workspace.state, copy.state)
        problems += unclear_failures(configuration, copy)

    problems += [f"destroy: {where}: {text}" for where, text in workspace.run("destroy", SECOND).errors()]
    assert not problems, "\n".join(problems)


def changes(result: Result) -> list[Json]:
    planned = result.of_type("planned_change", "change")
    return [change for change in planned if change["action"] not in ("read", "open", "noop")]


def pending_changes(workspace: Workspace, revision: int) -> list[str]:
    if not changes(workspace.run("plan", revision, "-out=plan").checked()):
        return []
    return [f"the plan after revision {revision} is not empty:\n{workspace.call('show', '-no-color', 'plan').stdout}"]


def untested_types(configuration: Configuration, changed: Result, outputs: Json) -> list[str]:
    types = {block.type for block in configuration.supported() if block.mode == "resource"}
    unchanged = types - {change["resource"]["resource_type"] for change in changes(changed)}
    unimported = types - {address.split(".")[0] for address in outputs["imports"]}
    return [
        *(f"revision 2 changes no {name}" for name in unchanged - set(outputs.get("unchangeable", []))),
        *(f"no {name} is imported" for name in unimported - set(outputs.get("not_importable", []))),
    ]


def import_problems(workspace: Workspace, outputs: Json) -> list[str]:
    workspace.add_imports(outputs["imports"])
    if errors := workspace.run("plan", SECOND, "-out=plan").errors():
        return [f"import: {where}: {text}" for where, text in errors]
    planned = {found["address"]: found for found in workspace.read("show", "-json", "plan")["resource_changes"]}
    expected = outputs.get("import_differences", {})
    problems = []
    for address in outputs["imports"]:
        change = planned[address]["change"]
        allowed = expected.get(address, expected.get(planned[address]["type"], []))
        problems += [
            f"{address}.{name} is imported as {change['before'].get(name)!r} instead of {value!r}"
            for name, value in change["after"].items()
            if name not in allowed and differs(change["before"].get(name), value, change["after_unknown"].get(name))
        ]
    return problems


def differs(imported: object, planned: object, unknown: object) -> bool:
    """Compares two values of a plan. Some are unknown, because they depend on resources that are not imported."""
    if unknown is True:
        return False
    if isinstance(imported, dict) and isinstance(planned, dict):
        parts = unknown if isinstance(unknown, dict) else {}
        return any(differs(imported.get(name), planned.get(name), parts.get(name)) for name in imported | planned)
    if isinstance(imported, list) and isinstance(planned, list) and len(imported) == len(planned):
        return any(map(differs, imported, planned, unknown if isinstance(unknown, list) else [None] * len(planned)))
    # The provider does not distinguish absent values from empty ones.
    return (imported or None) != (planned or None)


def unclear_failures(configuration: Configuration, workspace: Workspace) -> list[str]:
    blocks = configuration.unsupported()
    errors = []
    # A data source fails during the plan, which would keep the resources from being created.
    for command, modes in [("plan", ("data", "ephemeral")), ("apply", ("resource",))]:
        if targets := [f"-target={block.address}" for block in blocks if block.mode in modes]:
            errors += workspace.run(command, SECOND, *targets).errors()
    problems = []
    for block in blocks:
        texts = [text for where, text in errors if where == block.header]
        if not texts:
            problems.append(f"{block.address} did not fail")
        elif not any(block.failure in text if block.failure else names_its_operation(text) for text in texts):
            problems.append(f"{block.address} failed without naming what is missing: {texts}")
    headers = {block.header for block in blocks}
    return problems + [f"unsupported.tf: {where}: {text}" for where, text in errors if where not in headers]


def names_its_operation(text: str) -> bool:
    found = API_ERROR.search(text)
    return found is not None and found["operation"] in found["response"]

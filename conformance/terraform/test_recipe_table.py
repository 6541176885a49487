"""The recipe's table lists what the configurations show."""

from configurations import SERVICES, service_of, support
from pages import ROOT
from tofu import RECIPE

Types = dict[tuple[str, str], bool]


def test_the_table_lists_the_types_of_the_configurations() -> None:
    types = support()
    rows = [row(name, {key: works for key, works in types.items() if service_of(key[1]) == name}) for name in SERVICES]
    table = "".join([*rows, f"| Total | {count(types, 'resource')} | {count(types, 'data', 'ephemeral')} | |\n"])
    assert table in (ROOT / RECIPE).read_text(), f"{RECIPE} needs these rows:\n{table}"


def row(service: str, types: Types) -> str:
    prefix, _ = SERVICES[service]
    names = {key: key[1].removeprefix(prefix).removeprefix("aws_") for key in sorted(types, key=resources_first)}
    supported = [name for key, name in names.items() if types[key] and key[0] == "resource"]
    unsupported = [f"{key[0]}.{name}".removeprefix("resource.") for key, name in names.items() if not types[key]]
    resources = count(types, "resource") + (f": {', '.join(supported)}" if supported else "")
    cells = [f"{service} (`{prefix}`)", resources, count(types, "data", "ephemeral"), ", ".join(unsupported)]
    return f"| {' | '.join(cells)} |\n".replace("  ", " ")


def resources_first(key: tuple[str, str]) -> tuple[bool, str, str]:
    return key[0] != "resource", *key


def count(types: Types, *modes: str) -> str:
    selected = [works for (mode, _), works in types.items() if mode in modes]
    return f"{sum(selected)}/{len(selected)}"

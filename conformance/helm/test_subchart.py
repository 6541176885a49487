"""The chart as a dependency of another chart."""

import json
import shutil
from pathlib import Path

import pytest
from chart import CHART, IMAGE, Object, helm, immutable_fields, of_kind, previous_chart, render
from previous_release import RELEASES, Release

VALUES: Object = {"image": {"repository": IMAGE}}


def parent(folder: Path, *aliases: str, chart: Path = CHART) -> Path:
    shutil.copytree(chart, folder / "charts/strongroom")
    dependencies = [
        {"name": "strongroom", "version": "*", "alias": one, "condition": f"{one}.enabled"} for one in aliases
    ]
    description = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": dependencies}
    (folder / "Chart.yaml").write_text(json.dumps(description))
    return folder


def test_the_condition_switches_the_chart(tmp_path: Path) -> None:
    chart = parent(tmp_path, "strongroom")
    assert render({"strongroom": {"enabled": False}}, chart=chart) == []
    assert render({"strongroom": VALUES | {"enabled": True}}, chart=chart) == render({})


@pytest.mark.parametrize(
    ("given", "used"), [(["a", {"name": "b"}], [{"name": "a"}, {"name": "b"}]), ({"enabled": True}, None)]
)
def test_global_pull_secrets_apply_if_they_are_a_list(tmp_path: Path, given: object, used: object) -> None:
    objects = render({"kms": VALUES, "global": {"imagePullSecrets": given}}, chart=parent(tmp_path, "kms"))
    assert of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"].get("imagePullSecrets") == used


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_an_alias_and_global_values_do_not_prevent_an_upgrade(tmp_path: Path, release: Release) -> None:
    values = {"kms": VALUES, "global": {"storageClass": "fast"}}
    old = render(values, "shop", chart=parent(tmp_path / "old", "kms", chart=previous_chart(tmp_path, release)))
    assert immutable_fields(render(values, "shop", chart=parent(tmp_path / "new", "kms"))) == immutable_fields(old)


@pytest.mark.parametrize(("value", "name"), [("nameOverride", "shop-root"), ("fullnameOverride", "root")])
def test_two_copies_select_only_their_own_pods(tmp_path: Path, value: str, name: str) -> None:
    objects = render({"a": VALUES, "b": VALUES | {value: "root"}}, "shop", chart=parent(tmp_path, "a", "b"))
    pods = {one["metadata"]["name"]: one["spec"]["template"]["metadata"] for one in of_kind(objects, "StatefulSet")}
    assert pods.keys() == {"shop-strongroom", name}
    for service in of_kind(objects, "Service"):
        selected = [one for one, pod in pods.items() if service["spec"]["selector"].items() <= pod["labels"].items()]
        assert selected == [service["metadata"]["name"].removesuffix("-pods")]


@pytest.mark.parametrize("name", ["", "shop-strongroom", "strongroom"])
def test_two_copies_with_one_name_or_selector_are_refused(tmp_path: Path, name: str) -> None:
    values = {"a": VALUES, "b": VALUES | {"fullnameOverride": name}}
    done = helm("template", "shop", parent(tmp_path, "a", "b"), values=values)
    assert done.returncode != 0 and "give each its own fullnameOverride" in done.stderr

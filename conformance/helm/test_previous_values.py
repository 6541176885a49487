"""The values of earlier releases still mean the same."""

import shutil
from pathlib import Path

import pytest
from chart import CHART, PREVIOUS_VARIANTS, VARIANTS, Object, immutable_fields, of_kind, previous_chart, render
from previous_release import PREVIOUS_FORMAT, PREVIOUS_RELEASE, Release

ADDITIONS = (
    "STRONGROOM_RECOVERY_SECRET_FILE",
    "STRONGROOM_INITIALIZED",
    "STRONGROOM_INSTALLATION_",
    "STRONGROOM_URL",
    "installation",
)


def without_additions(entries: list[Object]) -> list[Object]:
    return [entry for entry in entries if not entry["name"].startswith(ADDITIONS)]


def essentials(objects: list[Object]) -> list[object]:
    names = [(found["kind"], found["metadata"]["name"]) for found in objects]
    pod = {"serviceAccountName": "default"} | of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"]
    # Earlier programs ignore these variables, and the record of the installation.
    names = [(kind, name) for kind, name in names if not name.endswith("-installed")]
    pod["volumes"] = without_additions(pod["volumes"])
    for container in pod.get("initContainers", []) + pod["containers"]:
        for field in "env", "volumeMounts":
            container[field] = without_additions(container.get(field, []))
    # The server now mounts the gateway's volume too, for its backups.
    server = pod["containers"][0]
    server["volumeMounts"] = [mount for mount in server["volumeMounts"] if mount["name"] != "objects"]
    kinds = {"Service", "PersistentVolumeClaim", "NetworkPolicy", "PodDisruptionBudget"}
    return [names, immutable_fields(objects), pod, [found["spec"] for found in objects if found["kind"] in kinds]]


@pytest.mark.parametrize(
    ("release", "variant"),
    [
        pytest.param(PREVIOUS_RELEASE, name, marks=() if name in ("one-s3", "three") else pytest.mark.long)
        for name in VARIANTS
    ]
    + [pytest.param(PREVIOUS_FORMAT, name, marks=pytest.mark.long) for name in PREVIOUS_VARIANTS],
    ids=str,
)
def test_an_upgrade_keeps_names_claims_services_and_pods(tmp_path: Path, release: Release, variant: str) -> None:
    values, previous = VARIANTS[variant], previous_chart(tmp_path, release)
    # The version is the default tag of the image.
    shutil.copy(CHART / "Chart.yaml", previous)
    # `helm upgrade --reuse-values` gives the new templates the old defaults.
    reusing = shutil.copytree(CHART, tmp_path / "reusing")
    shutil.copy(previous / "values.yaml", reusing)
    expected = essentials(render(values, chart=previous))
    for chart in CHART, reusing:
        assert essentials(render(values, chart=chart)) == expected

"""One configuration across services, through apply, import, change and destroy."""

import pathlib

import pytest
from configurations import SHORT
from lifecycle import FIRST, SECOND, pending_changes, untested_types
from tofu import Workspace


@pytest.mark.timeout(900)
def test_a_configuration_across_services(environment: dict[str, str], tmp_path: pathlib.Path) -> None:
    created = Workspace(tmp_path / "created", environment, SHORT.files())
    created.run("apply", FIRST).checked()
    assert pending_changes(created, FIRST) == []

    imported = Workspace(tmp_path / "imported", environment, SHORT.files())
    imported.add_imports(created.outputs()["imports"])
    changed = imported.run("apply", SECOND).checked()
    assert untested_types(SHORT, changed, imported.outputs()) == []
    assert imported.outputs()["imports"] == created.outputs()["imports"]

    imported.run("destroy", SECOND, "-refresh=false").checked()

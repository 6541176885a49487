"""Every resource, data source and ephemeral resource that the provider has for Strongroom's services."""

import json
import pathlib

import configurations
import lifecycle
import pytest
from configurations import Configuration
from fake_proxy import self_signed
from tofu import Workspace

SCHEMAS = {"resource": "resource_schemas", "data": "data_source_schemas", "ephemeral": "ephemeral_resource_schemas"}


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("configuration", configurations.LONG, ids=lambda found: found.folder.name)
def test_lifecycle(configuration: Configuration, environment: dict[str, str], tmp_path: pathlib.Path) -> None:
    files = [self_signed(tmp_path, name, f"{name}.example.com") for name in ("revision1", "revision2")]
    pairs = [{"certificate": certificate.read_text(), "key": key.read_text()} for certificate, key in files]
    lifecycle.check(configuration, tmp_path, environment | {"TF_VAR_key_pairs": json.dumps(pairs)})


def test_every_type_is_covered_or_listed_as_unsupported(prefix: pathlib.Path, tmp_path: pathlib.Path) -> None:
    workspace = Workspace(tmp_path / "schema", {"PATH": str(prefix / "bin"), "HOME": str(tmp_path)}, [])
    initialized = workspace.call("init", f"-plugin-dir={prefix / 'plugins'}")
    assert initialized.returncode == 0, initialized.stderr
    [schema] = workspace.read("providers", "schema", "-json")["provider_schemas"].values()
    types = {(mode, name) for mode, member in SCHEMAS.items() for name in schema[member]}
    assert set(configurations.support()) == {(mode, name) for mode, name in types if configurations.service_of(name)}

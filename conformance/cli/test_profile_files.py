"""The commands read ~/.aws/config and ~/.aws/credentials as botocore does."""

import random
from pathlib import Path

import botocore.configloader
import botocore.session
import pytest
from botocore.exceptions import ConfigParseError
from workstation import Workstation

PROFILES = ["default", "profile default", "profile a", 'profile  "a"', "profiles b", "profile 'c d'", "profile #e"]
OTHERS = ["DEFAULT", "services s", "dave's laptop", "profile dave's", "profile c d", " profile a ", "profile a #b"]
CREDENTIALS = ["default", "DEFAULT", "a", " a ", '"a"', "c d", "c  d", "dave's laptop", "profile default"]
SETTINGS = [
    ["endpoint_url = http://127.0.0.1/{}", "Endpoint_URL:http://127.0.0.1/{} ; remark"],
    ["region = r{}", "REGION={} # remark", "region = r{}\n  continued"],
    ["services = s"],
    ["kms =\n  endpoint_url = http://127.0.0.1/nested/{}", "kms =\n\ta:b = {}"],
    ["note = {}\n  free text", "note = {}\n\n  [profile a]\n  region = hidden", "[note = {}", "note ="],
    ["# it's [{}]", "  ; {}", ""],
]
FILES = 100


def generate(chance: random.Random, headers: list[str]) -> str:
    lines = []
    for header in chance.sample(headers, chance.randint(1, len(headers))):
        lines.append(chance.choice(["[{}]"] * 6 + ["[{}] # remark", "[{}] ; see [a]", " [{}]"]).format(header))
        indent = chance.choice(["", "", "", " ", "\t", "\xa0"])
        for forms in chance.sample(SETTINGS, chance.randint(0, len(SETTINGS))):
            setting = chance.choice(forms).format(chance.randrange(10**6))
            lines += [indent + line for line in setting.split("\n")]
    return "".join(line + chance.choice(["\n"] * 4 + ["\r\n", "\r"]) for line in lines)


def servers_in_botocore(config: Path, credentials: Path) -> dict[str, list[list[str]]]:
    """Returns the words of the endpoint and Region of each profile that `profile list` should show."""
    session = botocore.session.Session()
    session.set_config_variable("config_file", str(config))
    session.set_config_variable("credentials_file", str(credentials))
    merged, found = session.full_config, {}
    for name in botocore.configloader.load_config(str(config))["profiles"]:
        profile = merged["profiles"][name]
        services = merged["services"].get(profile["services"]) if "services" in profile else {}
        if services is not None and (url := services.get("kms", {}).get("endpoint_url", profile.get("endpoint_url"))):
            found[name] = [url.split(), profile.get("region", "").split()]
    return found


@pytest.mark.long
def test_generated_files_give_the_same_profiles_as_in_botocore(tmp_path: Path) -> None:
    me, compared = Workstation(tmp_path), 0
    for seed in range(FILES):
        chance = random.Random(seed)
        config = me.write(".aws/config", generate(chance, PROFILES + OTHERS))
        credentials = me.write(".aws/credentials", generate(chance, CREDENTIALS))
        try:
            expected = servers_in_botocore(config, credentials)
        except ConfigParseError:
            continue
        found = {it["Name"]: [it["Endpoint"].split(), (it["Region"] or "").split()] for it in me.json("profile list")}
        assert found == expected, f"seed {seed}"
        compared += len(expected)
    assert compared > FILES


def test_an_endpoint_that_continues_another_setting_is_refused(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    me.write(".aws/config", f"[profile p]\noutput = json\n  endpoint_url = {me.endpoint}\n")
    assert "remove the indentation" in me.refused("--profile p whoami")


def test_a_variable_that_names_another_region_than_the_profile_is_reported(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    me.write(".aws/config", "[dave's laptop]\n" + me.profile("staging"))
    whoami = "--profile staging whoami"
    for name in ["AWS_REGION", "AWS_DEFAULT_REGION"]:
        variables = {"AWS_REGION": "", name: "eu-west-1"}
        notes = me.notes(whoami, **variables)
        assert "using us-east-1" in notes and notes.count(f"{name}=eu-west-1") == 1
        assert "warning" not in me.notes(f"{whoami} --region us-east-1", **variables)
    assert "warning" not in me.notes(whoami)

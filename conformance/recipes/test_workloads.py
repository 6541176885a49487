"""Workloads that have only a projected token and the variables of the Helm guide. xtask gives them only loopback."""

import os
import pathlib
import re
import shlex

import grpc
import identity_provider
import kubernetes_plugin
import pytest
from authorities import policy
from pages import ROOT, Shell, block, development
from secret_clients import create_user
from workload import SUBJECT, Pod

# The start of every token, and of its claims.
ENCODED = "eyJ"


@pytest.fixture
def pod(tmp_path: pathlib.Path) -> Pod:
    return Pod(tmp_path)


def test_a_go_program_presents_the_token_to_strongroom(pod: Pod) -> None:
    key = pod.shell.run("aws kms create-key --query KeyMetadata.Arn --output text").strip()
    encrypt = f"echo 'password: correct horse' > app.yaml; sops encrypt --in-place --kms {key} app.yaml"
    assert pod.run(encrypt, "sops decrypt app.yaml") == "password: correct horse\n"


def test_the_container_recipe_needs_no_static_key(pod: Pod) -> None:
    _, *words = pod.recipe_command("env")
    printed = pod.run(shlex.join(["strongroom", *words]))
    assert "PASSWORD=correct horse" in printed.splitlines()
    assert "AWS_SECRET_ACCESS_KEY" not in printed and "AWS_WEB_IDENTITY_TOKEN_FILE" not in printed


@pytest.mark.long
def test_the_container_recipe_creates_a_role_and_variables_that_suffice(pod: Pod) -> None:
    pod.iam.delete_role_policy(RoleName="orders", PolicyName="use")
    pod.iam.delete_role(RoleName="orders")
    kubectl = 'kubectl() { [ "$3" != strongroom ] || cat > variables; }'
    settings = {"AWS_CA_BUNDLE": pod.variables["AWS_CA_BUNDLE"], "AWS_REGION": "us-east-1"}
    create = block("recipes/containers.md", "--from-env-file")
    pod.shell.run(kubectl, create, ISSUER=f"https://{identity_provider.HOST}", **settings)
    text = (pod.shell.folder / "variables").read_text()
    text = text.replace("/run/strongroom/ca.crt", settings["AWS_CA_BUNDLE"])
    text = text.replace("/run/strongroom/token", str(pod.token))
    pod.variables = dict(re.findall("(.+?)=(.*)", text))
    assert pod.run("strongroom run --secret shop/env -- printenv PASSWORD") == "correct horse\n"


@pytest.mark.long
def test_run_assumes_its_role_once(pod: Pod) -> None:
    pod.shell.run("printf 1 | strongroom secret put a")
    pod.shell.run("printf 2 | strongroom parameter put /x/B; printf 3 | strongroom parameter put /y/C")
    run = "strongroom run --secret a --parameter-path /x --parameter-path /y -- printenv A B C"
    assert pod.run(run).split() == ["1", "2", "3"]
    assert pod.shell.run("strongroom audit list").count("AssumeRoleWithWebIdentity") == 1
    assert "cannot reach http://127.0.0.1:9" in pod.run(f"! {run}", AWS_ENDPOINT_URL_SSM="http://127.0.0.1:9")


def test_only_the_selected_server_gets_the_token(pod: Pod) -> None:
    printed = pod.run("strongroom whoami", AWS_ENDPOINT_URL_STS="http://127.0.0.1:9", AWS_ROLE_SESSION_NAME="job-7")
    assert "assumed-role/orders/job-7" in printed


def test_a_bad_token_is_explained_and_nothing_replaces_it(pod: Pod) -> None:
    other = 'env | sed -n "s/^AWS_/export &/p" | install -D -m 600 /dev/stdin strongroom-data/aws.env'
    pod.shell.run(other, 'unset "${!AWS_@}"', "strongroom whoami")
    valid = pod.token.read_text()
    for content, expected in [
        (identity_provider.token(SUBJECT, iat=1, exp=2), "expired at 1970-01-01T00:00:02Z; get a new one"),
        (identity_provider.token(SUBJECT, nbf=2**32, exp=2**33), "not valid yet; compare the clocks"),
        (identity_provider.token(SUBJECT, aud="vault"), 'has the audience "vault"; request'),
        (identity_provider.token(SUBJECT, iss="https://other.example.com"), "for the issuer https://other"),
        (valid + "A" * 20_000, "cannot assume"),
        (valid[:60], "is not a JSON Web Token"),
        ("\n", "is empty"),
    ]:
        pod.token.write_text(content)
        printed = pod.run("! strongroom whoami")
        assert expected in printed and ENCODED not in printed, printed


@pytest.mark.long
def test_an_error_names_the_variable(pod: Pod) -> None:
    token = pod.token.read_text()
    for name, value in [
        ("AWS_WEB_IDENTITY_TOKEN_FILE", ""),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", "absent"),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", token),
        ("AWS_ROLE_ARN", ""),
        ("AWS_ROLE_ARN", token),
        ("AWS_ENDPOINT_URL", ""),
    ]:
        printed = pod.run("! strongroom key list", **{name: value})
        assert name in printed and "admin.env" not in printed and ENCODED not in printed, printed


@pytest.mark.long
def test_the_wrong_port_is_explained(pod: Pod) -> None:
    metrics = os.environ["STRONGROOM_METRICS"].removesuffix("/metrics")
    assert "use the port of the server's `listen`" in pod.run("! strongroom whoami", AWS_ENDPOINT_URL=metrics)


@pytest.mark.long
def test_a_denial_leads_to_the_trust_condition(pod: Pod) -> None:
    pod.token.write_text(identity_provider.token("other"))
    printed = pod.run("! strongroom whoami")
    assert f'{identity_provider.HOST}:sub = "other"' in printed
    [explain] = re.findall("strongroom explain .*", printed)
    assert SUBJECT in pod.shell.run(explain)


@pytest.mark.long
def test_profiles_form_chains_without_loops(pod: Pod, tmp_path: pathlib.Path) -> None:
    user = create_user(pod.iam)
    trust = {
        "Principal": {"AWS": [pod.role, user["Arn"]]},
        "Action": "sts:AssumeRole",
        "Condition": {"StringEquals": {"sts:ExternalId": "a+b"}},
    }
    role = pod.iam.create_role(RoleName="next", AssumeRolePolicyDocument=policy(trust))["Role"]["Arn"]
    key = {"AWS_ACCESS_KEY_ID": user["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"]}
    own_key = "\n".join(f"{name} = {value}" for name, value in key.items())
    cases = {
        "chained": ("source_profile = pod", "assumed-role/next/"),
        "itself": (f"source_profile = itself\n{own_key}", "assumed-role/next/"),
        "variables": ("credential_source = Environment\nrole_session_name = me", "assumed-role/next/me"),
        "stale": (f"source_profile = stale\n{own_key}x", "source_profile or credential_source must give valid"),
        "a": ("source_profile = b", "a -> b -> a"),
        "b": ("source_profile = a", "b -> a -> b"),
        "orphan": ("source_profile = gone", "the profile gone does not exist"),
        "instance": ("credential_source = Ec2InstanceMetadata", "exactly one of"),
        "mfa": ("source_profile = pod\nmfa_serial = device", "has mfa_serial"),
        "long": ("source_profile = pod\nduration_seconds = 7200", "DurationSeconds"),
    }
    (tmp_path / "config").write_text(
        f"[profile pod]\nrole_arn = {pod.role}\nweb_identity_token_file = {pod.token}\n"
        + "".join(f"[profile {name}]\nrole_arn = {role}\nexternal_id = a+b\n{cases[name][0]}\n" for name in cases)
    )
    for name, (_, expected) in cases.items():
        outcome = "" if "assumed-role" in expected else "!"
        assert expected in pod.run(f"{outcome} strongroom whoami --profile {name}", AWS_CONFIG_FILE="config", **key)


@pytest.mark.long
def test_a_service_reads_the_token_again_when_its_session_ends(pod: Pod, tmp_path: pathlib.Path) -> None:
    key = pod.shell.run("aws kms create-key --query KeyMetadata.Arn --output text").strip()
    with kubernetes_plugin.running(tmp_path, pod.variables | {"KEY": key, "CLUSTER": "shop"}) as plugin:
        stored = plugin.encrypt(b"a key")
        pod.token.write_text("")
        assert plugin.decrypt(stored) == b"a key"
        pod.iam.delete_role_policy(RoleName="orders", PolicyName="use")
        pod.iam.delete_role(RoleName="orders")
        pod.create_role()
        with pytest.raises(grpc.RpcError, match="is empty"):
            plugin.decrypt(stored)
        pod.token.write_text(identity_provider.token(SUBJECT))
        assert plugin.decrypt(stored) == b"a key"


def test_the_volume_helper_presents_the_token_to_strongroom(pod: Pod) -> None:
    call = 'import strongroom_volume as v; print(v.call_kms("us-east-1", "list_keys")["Keys"])'
    # Debian's botocore ignores the endpoint variables, as this one does with the setting.
    variables = {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true", "PYTHONPATH": str(ROOT / "packaging/volume")}
    assert pod.run(f"python -c '{call}'", **variables) == "[]\n"


def test_the_rotation_runner_uses_its_role_only_at_strongroom(pod: Pod) -> None:
    call = f"""import boto3, strongroom_rotation.environment as runner
runner.redirect_clients("{pod.variables["AWS_ENDPOINT_URL"]}")
print(boto3.client("kms").list_keys()["Keys"])"""
    variables = {"AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_STS": "", "PYTHONPATH": str(ROOT / "rotation")}
    assert pod.run(f"python -c '{call}'", **variables) == "[]\n"


@pytest.mark.long
def test_written_settings_serve_node_and_keep_its_other_cas(tmp_path: pathlib.Path) -> None:
    start = development("strongroom dev ").replace("--json", "--json --tls")
    load = """. strongroom-data/aws.env
        node -e 'fetch(process.env.AWS_ENDPOINT_URL_STS).then(() => console.log("trusted"))'"""
    company = "openssl req -x509 -newkey ed25519 -nodes -keyout company.key -out company.pem -subj /CN=Company"
    steps = ["unset NODE_EXTRA_CA_CERTS", load, company, "NODE_EXTRA_CA_CERTS=company.pem", load]
    printed = Shell(tmp_path).run(start, *steps, 'cat "$NODE_EXTRA_CA_CERTS"', TMPDIR=str(tmp_path))
    assert printed.splitlines().count("trusted") == 2
    assert (tmp_path / "company.pem").read_text() in printed

"""Pages of `recipes/`, run as their readers do: commands in their order, files as they stand there."""

import os
import pathlib

import boto3
import clients
import pytest
import yaml
from authorities import policy
from mongodb import Database
from pages import DISABLE, Shell, blocks, development, user_of_key
from secret_clients import create_user


@pytest.mark.long
def test_coming_from_aws_emulator(tmp_path: pathlib.Path) -> None:
    test, missing = blocks("recipes/coming-from.md", "python")
    *before, last = test.splitlines(keepends=True)
    mended = "".join([*before, missing, last])
    refused = "(AccessDenied) when calling the AssumeRole operation"
    for name, text, outcome in [("first", test, refused), ("mended", mended, "1 passed")]:
        folder = tmp_path / name
        folder.mkdir()
        (folder / "test_job.py").write_text(text)
        assert outcome in Shell(folder).run("python -m pytest -p no:cacheprovider test_job.py || true")


@pytest.mark.long
def test_sops(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    create, encrypt, replace, _, _ = blocks("recipes/sops.md")
    user = user_of_key(shell, "sops", create)
    assert shell.run(encrypt, **user).splitlines() == ["password: correct horse", "the password is correct horse"]
    assert "correct horse" not in (tmp_path / "secrets/app.yaml").read_text()
    # Once it is replaced, the first key is not needed any more.
    opened = shell.run(replace, DISABLE, "sops decrypt secrets/app.yaml", KEY=user["KEY"], ROOT=user["ROOT"])
    assert "correct horse" in opened
    assert user["KEY"] not in (tmp_path / ".sops.yaml").read_text()


@pytest.mark.long
def test_sops_with_a_role(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    create, encrypt, _, export_sts, name_role = blocks("recipes/sops.md")
    key = shell.run(create, 'echo "$KEY"').strip()
    iam = clients.iam(shell.environment["AWS_ACCESS_KEY_ID"])
    user = create_user(iam)
    trust = policy({"Principal": {"AWS": user["Arn"]}, "Action": "sts:AssumeRole"})
    role = iam.create_role(RoleName="sops", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    allowed = policy({"Action": ["kms:Encrypt", "kms:Decrypt"], "Resource": key})
    iam.put_role_policy(RoleName="sops", PolicyName="key", PolicyDocument=allowed)
    caller = {"AWS_ACCESS_KEY_ID": user["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": user["SecretAccessKey"]}
    keys = "".join(f"{name.lower()} = {value}\n" for name, value in caller.items())
    (tmp_path / "config").write_text(f"[profile me]\n{keys}[profile role]\nrole_arn = {role}\nsource_profile = me\n")
    use_profile = "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY; export AWS_CONFIG_FILE=config AWS_PROFILE=role"
    assert "the password is correct horse" in shell.run(export_sts, use_profile, encrypt)
    assert "correct horse" in shell.run(name_role, "sops decrypt secrets/team.yaml", KEY=key, ROLE=role, **caller)
    assert "AccessDenied" in shell.run("! sops decrypt secrets/app.yaml", **caller)


@pytest.mark.long
def test_mongodb(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    start, create, run = blocks("recipes/mongodb.md")
    [program] = blocks("recipes/mongodb.md", "python")
    (tmp_path / "people.py").write_text(program)
    start = development(start).replace("--json", "--json --tls")
    with Database() as database:
        run = run.replace("mongodb://127.0.0.1:27017", database.uri)
        *_, number = shell.run(start, create, run).splitlines()
        [person] = database.collections["people"]
    assert number == "078-05-1120"
    # BSON, binary subtype 6: encrypted.
    assert person["number"].subtype == 6


@pytest.mark.long
def test_kubernetes(tmp_path: pathlib.Path) -> None:
    shell = Shell(tmp_path)
    [create] = blocks("recipes/kubernetes.md")
    [configuration] = blocks("recipes/kubernetes.md", "yaml")
    user = user_of_key(shell, "kubernetes", create)
    pod = yaml.safe_load((tmp_path / "aws-encryption-provider.yaml").read_text())
    _, *options = pod["spec"]["containers"][0]["command"]
    option = dict(option.removeprefix("--").split("=", 1) for option in options)
    [resources] = yaml.safe_load(configuration)["resources"]
    assert resources["providers"][0]["kms"]["endpoint"] == f"unix://{option['listen']}"

    # The plugin's own calls: kubernetes-sigs/aws-encryption-provider, pkg/plugin/plugin_v2.go and pkg/cloud/cloud.go.
    kms = boto3.client(
        "kms",
        endpoint_url=option["kms-endpoint"],
        region_name=option["region"],
        aws_access_key_id=user["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=user["AWS_SECRET_ACCESS_KEY"],
    )
    context = dict([option["encryption-context"].split("=")])

    def comes_back(plaintext: bytes) -> bool:
        sealed = kms.encrypt(KeyId=option["key"], Plaintext=plaintext, EncryptionContext=context)
        opened = kms.decrypt(CiphertextBlob=sealed["CiphertextBlob"], EncryptionContext=context)
        return bool(opened["Plaintext"] == plaintext)

    seed, health = os.urandom(32), b"foo"
    assert comes_back(seed)
    assert comes_back(health)
    # With --source-arn it signs two headers more.
    source = "arn:aws:eks:us-east-1:000000000000:cluster/blue"
    more = {"x-amz-source-arn": source, "x-amz-source-account": "000000000000"}
    kms.meta.events.register("before-call.kms", lambda params, **_: params["headers"].update(more))
    assert comes_back(seed)

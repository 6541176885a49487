"""Runs recipes/alarms.md, and causes each of its three alarms."""

import os
import pathlib
import time

import alarms
import dev_server
import importing
import pytest
from alarms import Account, refused, state, topic
from deployment import eventually
from pages import Shell, blocks

NAMES = ["many-denied-calls", "material-expires", "pending-key-used"]


@pytest.mark.long
def test_three_alarms(tmp_path: pathlib.Path) -> None:
    create, test, respond = blocks("recipes/alarms.md")
    shell = Shell(tmp_path)
    account = shell.environment["AWS_ACCESS_KEY_ID"]
    with (
        alarms.webhook() as webhook,
        dev_server.running(tmp_path, "--webhook", f"{topic(account, 'security')}={webhook.url}") as endpoint,
    ):
        owner = Account(endpoint, account)
        kms, stranger = owner.client("kms"), owner.user("kms")
        doomed = kms.create_key()["KeyMetadata"]["Arn"]
        kms.schedule_key_deletion(KeyId=doomed)
        imported = importing.external_key(kms, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
        parameters = kms.get_parameters_for_import(
            KeyId=imported, WrappingAlgorithm="RSAES_OAEP_SHA_256", WrappingKeySpec="RSA_2048"
        )
        kms.import_key_material(
            KeyId=imported,
            ImportToken=parameters["ImportToken"],
            EncryptedKeyMaterial=importing.wrap(parameters["PublicKey"], "RSAES_OAEP_SHA_256", os.urandom(32)),
            ValidTo=time.time() + 15 * 86400,
        )

        shell.run(create, test, AWS_ENDPOINT_URL=endpoint)
        eventually(lambda: webhook.states("many-denied-calls") == ["ALARM"])
        owner.advance()
        assert [state(owner.cloudwatch, name) for name in NAMES] == ["OK"] * 3

        for _ in range(11):
            refused(stranger.list_keys, "AccessDeniedException")
        refused(kms.encrypt, "KMSInvalidStateException", KeyId=doomed, Plaintext=b"a")
        owner.advance("2d")
        eventually(lambda: [webhook.states(name) for name in NAMES] == [["ALARM"] * 2, ["ALARM"], ["ALARM"]])
        printed = shell.run(respond, AWS_ENDPOINT_URL=endpoint).splitlines()
        assert [line.split()[0] for line in printed] == [*NAMES, doomed]


@pytest.mark.long
def test_the_examples_of_the_guide(tmp_path: pathlib.Path) -> None:
    latency, custom, dashboard = blocks("docs/operations/alarms.md")
    encrypt = 'aws kms encrypt --plaintext QUJD --key-id "$(aws kms create-key --query KeyMetadata.Arn --output text)"'
    printed = Shell(tmp_path).run(
        encrypt, latency, custom, dashboard, "aws cloudwatch list-metrics --namespace Backups"
    )
    assert '"p99"' in printed and '"Duration"' in printed and '"DashboardValidationMessages": []' in printed

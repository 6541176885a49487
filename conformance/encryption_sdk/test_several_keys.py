"""Files under two keys, read by the AWS Encryption SDK and by the code in the reference of formats."""

import json
import os
import runpy
from pathlib import Path

import pytest
from aws_encryption_sdk import EncryptionSDKClient
from aws_encryption_sdk.key_providers.kms import KMSMasterKey
from pages import blocks
from workstation import Workstation


def test_the_sdk_reads_a_file_with_either_key(tmp_path: Path) -> None:
    me = Workstation(tmp_path)
    keys = {region: me.json(f"key create --region {region}")["Arn"] for region in ["us-east-1", "eu-west-1"]}
    for command in ["encrypt - -o file", "reencrypt file"]:
        me.run(" --key ".join([command, *keys.values()]), b"text")
        for region, key in keys.items():
            provider = KMSMasterKey(key_id=key, client=me.client("kms", region))
            assert (
                EncryptionSDKClient().decrypt(source=(tmp_path / "file").read_bytes(), key_provider=provider)[0]
                == b"text"
            )


def test_the_documented_format_decrypts_offline_with_imported_material(tmp_path: Path) -> None:
    me, material = Workstation(tmp_path), os.urandom(32)
    offline = runpy.run_path(str(me.write("offline.py", "\n".join(blocks("docs/reference/formats.md", "python")))))
    key = json.loads(me.run("key import - --json", material))["Arn"]
    for context in [{}, {"é": "1", "b": "2", "aa": "3"}]:
        blob = me.client("kms").encrypt(KeyId=key, Plaintext=b"text", EncryptionContext=context)["CiphertextBlob"]
        assert offline["decrypt"](material, key, blob, context) == b"text"
    with pytest.raises(ValueError, match="wrong material"):
        offline["decrypt"](bytes(32), key, blob, context)
    me.run("key create --alias first")
    messages = [me.run(f"encrypt - {options} -k {key}", b"text") for options in ["--unsigned", "-k first -c a=b"]]
    me.run(f"key disable {key}")
    assert [offline["decrypt_file"](material, key, message) for message in messages] == [b"text"] * 2

"""A bucket that fails, stalls or is slow costs no key and causes no outage."""

import os
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError
from deployment import STORE_KEYS, client
from faulty_proxy import FAILURES, STALLS, FaultyProxy
from journal_site import BUCKET, Site, assert_decrypts, destroy, encrypt, journal, keys, new_key, wait
from nodes import Node, credentials_in
from standbys import create_standby, promote


def secret_names(node: Node) -> set[str]:
    return {secret["Name"] for secret in node.connect("secretsmanager").list_secrets(MaxResults=100)["SecretList"]}


@pytest.mark.long
@pytest.mark.parametrize("count", [100, 900])
def test_no_key_is_lost_and_restore_and_promotion_finish(site: Site, proxy: FaultyProxy, count: int) -> None:
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    print(f"\nSEED={seed}")
    proxy.fail_at_random(seed)
    main = site.begin(site.single("a"))
    standby = create_standby(site.single("b"))
    with standby.paused():
        ciphertexts = [encrypt(main, new_key(main)) for _ in range(count)]
        destroy(main)
        assert_decrypts(site.restored("c"), *ciphertexts)
    promote(standby)
    assert_decrypts(standby, *ciphertexts)
    print(dict(proxy.counts))
    assert set(FAILURES) <= set(proxy.counts) and set(STALLS) & set(proxy.counts)


def test_a_key_is_copied_despite_each_fault_of_its_upload(site: Site, proxy: FaultyProxy) -> None:
    main = site.begin(site.single("a"))
    created = set()
    due: list[str] = []
    proxy.choose = lambda line: due.pop() if due and line.startswith("PUT") else None
    for fault in FAILURES + STALLS:
        due.append(fault)
        created.add(new_key(main))
        assert proxy.counts[fault] == 1
    destroy(main)
    assert keys(site.restored("b")) == created


@pytest.mark.parametrize("suffix", [pytest.param(".backup", marks=pytest.mark.long), ".journal"])
@pytest.mark.parametrize("status", ["403", pytest.param("500", marks=pytest.mark.long)])
def test_an_unreadable_object_is_bridged(site: Site, proxy: FaultyProxy, suffix: str, status: str) -> None:
    main = site.begin(site.single("a"))
    created = {new_key(main)}
    name = f"{journal(main)['file']:012}{suffix}" if suffix == ".journal" else suffix
    created.add(new_key(main))
    main.stop()
    proxy.choose = lambda line: status if line.startswith("GET") and f"{name} " in line and "?" not in line else None
    if suffix == ".journal":
        assert f"{name} cannot be read" in site.single("b").command("restore", "--until", "end", status=1)
    main.start()
    main.reports("backup_damaged", "the present state can be restored")
    created.add(new_key(main))
    destroy(main)
    assert keys(site.restored("c")) == created


def test_an_archived_backup_keeps_its_journal_files(site: Site, proxy: FaultyProxy) -> None:
    main = site.begin(site.single("a"))
    oldest = main.status()["backup"]["last"]["name"]
    main.stop()
    proxy.choose = lambda line: "403" if f"/{oldest} " in line else None
    main.settings["backup"] |= {"interval": "1s", "keep": 100}
    main.configure()
    main.start()
    main.reports("backup_failed", f"{oldest}: the store has archived it")
    main.stop()
    proxy.choose = lambda _: None
    main.command("backup", "verify")


@pytest.mark.long
def test_a_burst_of_large_secrets_throttles_only_its_account(site: Site, proxy: FaultyProxy) -> None:
    main = site.begin(site.single("a"))
    other = main.connect("kms", credentials_in(main.command("account", "create", "--id", "444455556666")))
    secrets = main.connect("secretsmanager")
    secrets.create_secret(Name="first", SecretString="creates the AWS managed key")
    proxy.upload_bytes_per_second = 512 << 10

    def store(name: str) -> str:
        try:
            return str(secrets.create_secret(Name=name, SecretBinary=bytes(64 << 10))["Name"])
        except ClientError as error:
            assert error.response["Error"]["Code"] == "ThrottlingException"
            return "throttled"

    with ThreadPoolExecutor(80) as pool:
        burst = [pool.submit(store, f"large-{number}") for number in range(80)]
        while not all(call.done() for call in burst):
            other.create_key()
    outcomes = {call.result() for call in burst}
    assert outcomes > {"throttled"}
    destroy(main)
    # Each large download breaks off, and must be continued.
    seen: set[str] = set()

    def cut_once(line: str) -> str | None:
        is_new = line not in seen
        seen.add(line)
        return "cut answer" if is_new else None

    proxy.choose = cut_once
    assert secret_names(site.restored("b")) == outcomes - {"throttled"} | {"first"}


@pytest.mark.long
def test_object_lock_keeps_the_backups_that_the_server_removes(site: Site, proxy: FaultyProxy) -> None:
    s3, bucket = client(f"http://127.0.0.1:{proxy.target}", STORE_KEYS), f"{BUCKET}-locked"
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=lock)
    site.tables["backup"]["bucket"] = bucket
    main = site.begin(site.single("a", keep=1, interval="3s"))
    first, key = f"{site.folder.name}/{main.status()['backup']['last']['name']}", new_key(main)
    wait(main, lambda: s3.list_object_versions(Bucket=bucket, Prefix=first).get("DeleteMarkers"))
    assert s3.list_object_versions(Bucket=bucket, Prefix=first)["Versions"]
    destroy(main)
    assert keys(site.restored("b")) == {key}

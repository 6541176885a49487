"""The server's own metrics and its busy keys' last uses stay out of the journal, but are not lost."""

import contextlib
import datetime
import shutil
import sqlite3

import pytest
from botocore.exceptions import ClientError
from damaged_rows import flip, rows
from journal_site import Site, accept, destroy, encrypt, keys, new_key, wait
from last_uses import KEY_USAGE, wait_for_rows
from nodes import Node
from previous_release import PREVIOUS_RELEASE


def total(node: Node, namespace: str, name: str, **dimensions: str) -> float:
    now, hour = datetime.datetime.now(datetime.UTC), datetime.timedelta(hours=1)
    cloudwatch = node.connect("cloudwatch")
    pairs = [{"Name": key, "Value": value} for key, value in dimensions.items()]
    metric = {"Namespace": namespace, "MetricName": name, "Dimensions": pairs}
    assert cloudwatch.list_metrics(**metric)["Metrics"] == [metric]
    span = {"StartTime": now - hour, "EndTime": now + hour, "Period": 60}
    found = cloudwatch.get_metric_statistics(**metric, **span, Statistics=["Sum"])
    return float(sum(point["Sum"] for point in found["Datapoints"]))


def encryptions(node: Node, key: str) -> float:
    return total(node, "AWS/KMS", "SuccessfulRequest", KeyArn=key, Operation="Encrypt")


def stopped_after_one_encryption(site: Site) -> tuple[Node, str]:
    main = site.begin(site.single("a"))
    encrypt(main, key := new_key(main))
    main.stop()
    return main, key


@pytest.mark.long
def test_request_metrics_outlast_a_restart_without_entering_the_journal(site: Site) -> None:
    main = site.begin(site.single("a", journal="off"))
    key = new_key(main)
    main.settings["backup"]["journal"] = "required"
    main.configure()
    # The first round still runs without the journal.
    for _ in range(2):
        encrypt(main, key)
        main.connect("cloudwatch").put_metric_data(Namespace="App", MetricData=[{"MetricName": "Jobs", "Value": 5}])
        main.stop()
        main.start()
        # Turning the journal on makes a backup.
        wait(main, lambda: len(list(site.target.glob("*.backup"))) == 2)
    new_key(main)
    for node, requests in (main, 2), (site.restored("b"), 1):
        assert encryptions(node, key) == requests
        assert total(node, "App", "Jobs") == 10


@pytest.mark.long
def test_a_damaged_metric_store_is_reported_and_stops_nothing(site: Site) -> None:
    main = site.begin(site.single("a"))
    main.stop()
    (main.data / "local/store.db").write_bytes(b"x" * 5000)
    main.start()
    new_key(main)
    main.reports("job_failing", "`local`", "move that folder aside")
    main.command("backup", "create", "saved")
    main.stop()
    (main.data / "local").rename(site.folder / "aside")
    main.start()
    main.ends("job_failing")


@pytest.mark.long
def test_metrics_return_from_a_manual_backup_and_from_the_base_of_a_journal(site: Site) -> None:
    main, key = stopped_after_one_encryption(site)
    main.command("backup", "create", "saved")
    shutil.rmtree(main.data)
    accept(main, main.command("restore", "saved"))
    assert encryptions(main, key) == 1
    main.command("resume", "--yes")
    wait(main, lambda: main.status()["backup"].get("last"))
    assert encryptions(site.restored("b"), key) == 1


@pytest.mark.long
def test_a_damaged_sample_is_only_a_warning(site: Site) -> None:
    main, key = stopped_after_one_encryption(site)
    flip(main.data / "local", rows(main.data / "local", "Series"))
    main.start()
    with pytest.raises(ClientError):
        encryptions(main, key)
    main.reports("job_failing", "Series", "remove the folder `local`")
    assert "record_damaged" not in main.command("status")


def test_damaged_metrics_keep_no_key_from_a_backup_or_a_restore(site: Site) -> None:
    main, key = stopped_after_one_encryption(site)
    with contextlib.closing(sqlite3.connect(main.data / "local/store.db")) as store, store:
        # The backup has begun to copy the rows when it notices that there are too many.
        store.executemany("INSERT INTO kv VALUES (?, 1, zeroblob(200000))", [[b"a"], [b"b"]])
    assert "no CloudWatch samples" in main.command("backup", "create", "saved")
    shutil.rmtree(main.data)
    accept(main, printed := main.command("restore", "saved"))
    assert "samples were not restored" in printed and keys(main) == {key}


@pytest.mark.long
def test_moved_metrics_outlast_the_first_node(site: Site) -> None:
    main, key = stopped_after_one_encryption(site)
    site.etcd.start()
    node = site.node("b")
    main.data.rename(node.data)
    node.command("move", "--to", site.location())
    node.start()
    wait(node, lambda: "moved the earlier CloudWatch samples" in node.log())
    assert encryptions(node, key) == 1
    node.stop()
    shutil.rmtree(node.data / "local")
    node.start()
    assert encryptions(node, key) == 1


@pytest.mark.long
def test_the_previous_release_restores_a_backup_with_metrics(site: Site) -> None:
    main = site.single("a")
    current, main.program = main.program, PREVIOUS_RELEASE.program()
    site.begin(main).stop()
    main.program = current
    main.start()
    encrypt(main, key := new_key(main))
    main.stop()
    main.command("backup", "create", "saved")
    shutil.rmtree(main.data)
    main.program = PREVIOUS_RELEASE.program()
    assert "intact" in main.run(main.program, "backup", "verify", "saved")
    accept(main, main.command("restore", "saved"))
    assert keys(main) == {key}


@pytest.mark.long
def test_the_last_uses_of_busy_keys_outlast_a_crash_and_a_restore(site: Site) -> None:
    main = site.begin(site.single("a"))
    busy = [new_key(main) for _ in range(20)]

    def last_uses() -> list[object]:
        kms = main.connect("kms")
        return [kms.get_key_last_usage(KeyId=key)["KeyLastUsage"] for key in busy]

    for key in busy:
        encrypt(main, key)
    wait_for_rows(main, KEY_USAGE, len(busy))
    for key in busy:
        encrypt(main, key)
    expected = last_uses()
    # The samples are stored once a minute, after the last uses.
    wait(main, lambda: rows(main.data / "local", "Series"))
    assert rows(main.data / "local", "DeferredUses")
    main.kill()
    main.start()
    assert last_uses() == expected
    main.command("backup", "create", "saved")
    destroy(main)
    accept(main, main.command("restore", "saved"))
    assert last_uses() == expected

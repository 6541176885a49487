"""What a hanging, unshared or ended journal does to the rest of a server."""

import gzip
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from authorities import policy
from botocore.exceptions import ClientError
from cluster import ZONES
from cryptoki import CryptokiError
from journal_site import Site, assert_decrypts, encrypt, keys, new_key, wait
from zones import SigningKey, Zones


@pytest.mark.parametrize("site", ["bucket"], indirect=True)
def test_revocations_overtake_a_new_key(site: Site) -> None:
    node = site.single("a")
    key = new_key(site.begin(node))
    iam, kms = node.connect("iam"), node.connect("kms")
    iam.create_user(UserName="alice")
    permission = {"UserName": "alice", "PolicyName": "keys"}
    iam.put_user_policy(**permission, PolicyDocument=policy({"Action": "kms:*", "Resource": "*"}))
    alice = node.connect("kms", iam.create_access_key(UserName="alice")["AccessKey"])
    kms.rotate_key_on_demand(KeyId=key)
    with site.outage(), ThreadPoolExecutor() as pool:
        creation, rotation = pool.submit(alice.create_key), pool.submit(kms.rotate_key_on_demand, KeyId=key)
        # Nothing shows that the calls are waiting. If they are not yet, they fail in the same way.
        time.sleep(0.5)
        assert_decrypts(node, encrypt(node, key))
        # Each takes effect at once, but is answered no sooner than the waiting calls.
        revocations = pool.submit(iam.delete_user_policy, **permission), pool.submit(kms.disable_key, KeyId=key)
        for revocation in revocations:
            revocation.result()
        for call in creation, rotation:
            with pytest.raises(ClientError, match="backup journal"):
                call.result()
    assert keys(node) == {key}


def test_each_leader_has_all_keys_in_its_own_folder(site: Site) -> None:
    """The nodes of a server from `setup` share no folder."""
    site.etcd.start()
    site.begin(site.node("a", folder="backups"))
    site.admit(site.node("b", folder="backups"))
    created = set()
    for number in range(3):
        former, [node] = site.leader(), site.followers()
        former.stop()
        wait(node, node.is_leader)
        former.start()
        created.add(new_key(node))
        site.tables["backup"]["folder"] = str(site.leader().folder / "backups")
        copy = site.restored(f"r{number}")
        assert keys(copy) == created
        copy.stop()
        site.all.remove(copy)


def test_a_superseded_server_stops_delivering_and_stops_its_hsms(site: Site) -> None:
    main, standby = site.single("a"), site.single("b")
    main.settings["delivery"] = {"folder": "trails", "interval_seconds": 1}
    main.configure()
    trails = site.begin(main).connect("cloudtrail")
    trails.create_trail(Name="all", S3BucketName="logs")
    trails.start_logging(Name="all")
    key, cluster = new_key(main), Zones(site)
    cluster.begin(ZONES[:1])
    cluster.keep_authority()

    def delivered() -> str:
        return "".join(gzip.decompress(file.read_bytes()).decode() for file in main.folder.glob("trails/**/*.gz"))

    wait(main, lambda: key in delivered())
    with cluster.local(main).session("alice") as session:
        signing = SigningKey(session)
        standby.command("restore", "--standby")
        standby.spawn()
        wait(standby, lambda: standby.status().get("state") == "standby")
        standby.command("promote", "--yes")
        main.reports("superseded")
        wait(main, lambda: not main.hsm_processes())
        with pytest.raises(CryptokiError):
            signing.sign(session)
    # No condition marks the absence of deliveries, so the pause spans several rounds.
    time.sleep(5)
    assert "SupersedeServer" in main.command("audit", "list")
    assert "SupersedeServer" not in delivered()
    assert "retrying" not in main.log()

"""A standby that serves answers as the main site does, stops when it may be outdated, and hides no use."""

import base64
import hmac
import json
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import hvac
import kmip_service
import mock_issuer
import pytest
from access_api import AccessApi
from console_server import policy
from deployment import Deployment
from deployment import client as s3_client
from fake_proxy import FakeProxy, self_signed
from journal_site import Site, assert_decrypts, copy_of, encrypt, journal, new_key, recovery, wait, wait_for_digest_key
from key_stores import HOST, Store, proxy_settings
from kmip.core import enums
from kmip_gateway import pykmip
from kmip_nodes import gateway_of, new_client
from nodes import ACCOUNT, Node, add_vault_user
from pages import free_ports
from second_site import SETTINGS, error_of, own_clock, restore_serving, serving
from snapshots import remedy
from standbys import create_standby, follow_guide, promote, start_standby

REVOCATION_SECONDS_MAX = 5
# A standby notices a pause of one second.
PAUSE_SECONDS = 1.5
LACKS_STANDBY = "A standby at another site may have answered calls"
TRUST = policy({"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "sts:AssumeRole"})


def with_vault_port(node: Node) -> str:
    [port] = free_ports(1)
    node.settings["vault"] = {"listen": f"127.0.0.1:{port}"}
    node.configure()
    return f"http://127.0.0.1:{port}"


def assert_in_time(condition: Callable[[], bool], seconds: int = REVOCATION_SECONDS_MAX) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def assert_revoked_in_time(call: Callable[[], object], error: str) -> None:
    assert_in_time(lambda: error in error_of(call))


def assert_stale(standby: Node, ciphertext: bytes, cause: str) -> None:
    standby.reports("standby_stale", cause)
    assert json.loads(standby.monitor("/ready")) == {"ready": False, "reasons": ["stale"]}
    assert "may lack changes" in error_of(lambda: assert_decrypts(standby, ciphertext))


def remove_reports(site: Site) -> None:
    """The main site would count the standby's silence from a report that it has yet to read."""
    for report in site.target.glob("standby-*/*.journal"):
        report.unlink()


def test_it_answers_what_changes_nothing_and_follows_revocations(site: Site) -> None:
    site.more_configuration = kmip_service.section(ACCOUNT)
    main = site.single("a")
    main_vault = with_vault_port(main)
    site.begin(main)
    access_key, token = add_vault_user(site, "app")
    role = main.connect("iam").create_role(RoleName="reader", AssumeRolePolicyDocument=TRUST)["Role"]["Arn"]
    user = main.connect("iam").create_access_key(UserName="app")["AccessKey"]
    main_gateway = gateway_of(main)
    database = new_client(main, main_gateway)
    standby = restore_serving(site, "b")
    vault, at_main = hvac.Client(with_vault_port(standby), token), hvac.Client(main_vault, token)
    standby.start()
    began = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    kms, main_kms = standby.connect("kms"), main.connect("kms")

    # Each is used at the standby as soon as the main site has answered.
    key = new_key(main)
    assert_decrypts(standby, encrypt(main, key))
    main_kms.rotate_key_on_demand(KeyId=key)
    assert_decrypts(standby, ciphertext := encrypt(main, key))
    assert_decrypts(main, encrypt(standby, key), encrypt(standby, new_key(main)))
    data_key = kms.generate_data_key(KeyId=key, KeySpec="AES_256")
    assert main_kms.decrypt(CiphertextBlob=data_key["CiphertextBlob"])["Plaintext"] == data_key["Plaintext"]
    signer = main_kms.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["Arn"]
    signed = {"KeyId": signer, "Message": b"m", "SigningAlgorithm": "ECDSA_SHA_256"}
    assert main_kms.verify(**signed, Signature=kms.sign(**signed)["Signature"])["SignatureValid"]
    main.connect("secretsmanager").create_secret(Name="db", SecretString='{"password": "s"}')
    assert json.loads(standby.connect("secretsmanager").get_secret_value(SecretId="db")["SecretString"])["password"]
    main.connect("ssm").put_parameter(Name="/p", Value="v", Type="SecureString")
    assert standby.connect("ssm").get_parameter(Name="/p", WithDecryption=True)["Parameter"]["Value"] == "v"
    for issuer, verifier in [(standby, main), (main, standby)]:
        session = issuer.connect("sts", user).assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]
        assert verifier.connect("sts", session).get_caller_identity()["Arn"].endswith("reader/job")
    assert AccessApi(main.endpoint, site.root).revoke_sessions("user", "app") == []
    assert_revoked_in_time(standby.connect("sts", session).get_caller_identity, "InvalidClientTokenId")
    session = main.connect("sts", user).assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]
    standby.connect("sts", session).get_caller_identity()
    plaintext = base64.b64encode(b"kept").decode()
    sealed = at_main.secrets.transit.encrypt_data("orders", plaintext)["data"]["ciphertext"]
    assert vault.secrets.transit.decrypt_data("orders", sealed)["data"]["plaintext"] == plaintext
    at_main.secrets.kv.v2.create_or_update_secret("db", {"password": "s"})
    assert vault.read("secret/data/db")["data"]["data"] == {"password": "s"}
    with pykmip(main_gateway, database) as first, pykmip(gateway_of(standby), database) as second:
        managed = first.create(enums.CryptographicAlgorithm.AES, 256)
        assert second.get(managed).value == first.get(managed).value
        with pytest.raises(Exception, match=SETTINGS["main_site"]):
            second.destroy(managed)

    refused: list[Callable[[], object]] = [
        kms.create_key,
        lambda: kms.disable_key(KeyId=key),
        lambda: kms.describe_key(KeyId="alias/aws/s3"),
        lambda: standby.connect("iam").create_user(UserName="new"),
        lambda: standby.connect("secretsmanager").put_secret_value(SecretId="db", SecretString="x"),
        standby.connect("cloudhsmv2").describe_clusters,
        standby.connect("cloudtrail").lookup_events,
        standby.connect("cloudwatch").list_metrics,
    ]
    for call in refused:
        assert SETTINGS["main_site"] in error_of(call)
    for path in ["secret/data/db", "transit/encrypt/unknown"]:
        with pytest.raises(hvac.exceptions.VaultError, match=SETTINGS["main_site"]):
            vault.write_data(path, data={"data": {"a": "b"}} if "secret" in path else {"plaintext": plaintext})

    wait_for_digest_key(main)
    main.command("domain", "rotate")
    main.command("domain", "retire", "1")
    assert_decrypts(standby, encrypt(main, new_key(main)), ciphertext)
    assert_revoked_in_time(standby.connect("sts", session).get_caller_identity, "InvalidClientTokenId")
    main_kms.disable_key(KeyId=key)
    assert_revoked_in_time(lambda: assert_decrypts(standby, ciphertext), "DisabledException")
    main.connect("iam").delete_user_policy(UserName="app", PolicyName="all")
    assert_revoked_in_time(standby.connect("kms", user).list_keys, "AccessDenied")
    main.connect("iam").delete_access_key(UserName="app", AccessKeyId=access_key)
    wait(standby, lambda: not vault.is_authenticated())
    assert "standby_" not in str(standby.status()["conditions"])

    standby.command("seal")
    assert not standby.is_ready()
    assert "sealed" in error_of(kms.list_keys)
    standby.command("audit", "list", "--output=events", f"--from={began}")
    assert "GenerateDataKey" in (standby.folder / "events").read_text()
    assert "intact" in standby.command("audit", "verify")


def test_a_key_that_only_an_intent_has_decrypts_but_makes_nothing_new(site: Site) -> None:
    main = site.begin(site.single("a"))
    old, standby = new_key(main), serving(site)
    kms = main.connect("kms")
    # The next file follows within a second, and would confirm the key.
    while True:
        key = kms.create_key()["KeyMetadata"]["Arn"]
        last = site.files()[-1]
        ciphertext = kms.encrypt(KeyId=key, Plaintext=b"kept")["CiphertextBlob"]
        main.process.send_signal(signal.SIGSTOP)
        assert_decrypts(standby, ciphertext)
        refusal = error_of(lambda key=key: encrypt(standby, key))  # type: ignore[misc]
        if refusal or site.files()[-1] == last:
            break
        main.process.send_signal(signal.SIGCONT)
    assert "has not yet confirmed" in refusal
    main.kill()
    assert_decrypts(standby, encrypt(standby, old))
    promote(standby)
    assert_decrypts(standby, ciphertext, encrypt(standby, key))


def test_it_stops_at_its_limit_and_serves_again_once_a_wrong_clock_is_corrected(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    ciphertext = encrypt(main, key)
    standby = restore_serving(site, "b", max_age="4m")
    clock = own_clock(standby)
    standby.start()
    with site.outage():
        main.connect("kms").disable_key(KeyId=key)
        standby.kill()
        clock.set_ahead(180)
        standby.start()
        assert_decrypts(standby, ciphertext)
        assert journal(standby)["lag_seconds"] >= 180
        standby.reports("standby_behind", "must not be served after")

        clock.set_ahead(250)
        assert_stale(standby, ciphertext, "older than max_age, 240 seconds")
        standby.kill()
        standby.spawn()
        assert_stale(standby, ciphertext, "older than max_age, 240 seconds")
        clock.set_ahead(0)
        assert_decrypts(standby, ciphertext)
        clock.set_ahead(-250)
        assert not standby.is_ready()
        clock.set_ahead(0)
    wait(standby, lambda: "DisabledException" in error_of(lambda: assert_decrypts(standby, ciphertext)))


@pytest.mark.long
def test_it_serves_while_the_clock_of_the_main_site_is_ahead(site: Site) -> None:
    main = site.single("a")
    clock = own_clock(main)
    site.begin(main)
    ciphertext, standby = encrypt(main, new_key(main)), serving(site, max_age="4m")
    for seconds in [280, 0]:
        clock.set_ahead(seconds)
        assert_decrypts(standby, ciphertext, encrypt(main, new_key(main)))
        assert standby.is_ready()


def test_after_a_pause_it_answers_no_queued_call_from_its_former_state(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext, standby = encrypt(main, key := new_key(main)), serving(site)
    clients = [standby.connect("kms") for _ in range(8)]
    for kms in clients:
        kms.decrypt(CiphertextBlob=ciphertext)
    with ThreadPoolExecutor(len(clients)) as pool:
        with standby.paused():
            main.connect("kms").disable_key(KeyId=key)
            calls = [pool.submit(error_of, partial(kms.decrypt, CiphertextBlob=ciphertext)) for kms in clients]
            time.sleep(PAUSE_SECONDS)
        assert all("DisabledException" in call.result() for call in calls)


def test_it_follows_a_promotion_but_a_recovered_copy_only_by_choice(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext = encrypt(main, new_key(main))
    standby, other = serving(site), create_standby(site.single("c"))
    main.kill()
    promote(other)
    later = encrypt(other, new_key(other))
    wait(standby, lambda: journal(standby)["name"] == journal(other)["name"] and standby.is_ready())
    assert_decrypts(standby, ciphertext, later)
    production = journal(other)["name"]

    wait(other, (other.data / "serving-standbys").exists)
    wait(other, lambda: "kms:Decrypt" in other.command("audit", "list"))
    assert "may go on decrypting" in other.command("seal")
    recovery(staging := site.single("staging"))
    staging.start()
    staged = encrypt(staging, new_key(staging))
    name = journal(staging)["name"]
    assert_stale(standby, ciphertext, f"the live history is {name}")
    assert journal(standby)["name"] == production
    refusal = standby.command("promote", "--yes", status=1)
    assert name in refusal and "set `follow` in [standby]" in refusal
    assert "continuing in a new log" not in standby.log()
    standby.stop()
    with site.outage():
        standby.spawn()
        standby.reports("standby_behind", "its state is")
        assert_stale(standby, ciphertext, name)
        standby.stop()

    (new := restore_serving(site, "new")).spawn()
    assert_stale(new, staged, f"the live history is {name}")

    standby.settings["standby"]["follow"] = name
    standby.configure()
    standby.start()
    assert_decrypts(standby, staged)


def test_it_stops_at_a_bad_file(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), serving(site)
    ciphertext = encrypt(main, key)
    standby.kill()
    main.connect("kms").disable_key(KeyId=key)
    main.kill()
    file = site.files()[-1]
    content = file.read_bytes()
    file.write_bytes(content[:-1])
    standby.spawn()
    assert_stale(standby, ciphertext, "is truncated")
    file.write_bytes(content)
    wait(standby, standby.is_ready)
    assert "DisabledException" in error_of(lambda: assert_decrypts(standby, ciphertext))


def test_the_main_site_knows_its_uses_or_says_that_it_may_not(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    main = site.single("a")
    clock = own_clock(main)
    site.begin(main)
    used, late, idle = new_key(main), new_key(main), new_key(main)
    api, kms = AccessApi(main.endpoint, site.root), main.connect("kms")
    iam = main.connect("iam")
    iam.create_user(UserName="app")
    user = iam.create_access_key(UserName="app")["AccessKey"]
    secrets, trails = main.connect("secretsmanager"), main.connect("cloudtrail")
    for name in ["used", "late", "idle"]:
        secrets.create_secret(Name=name, SecretString="s")
    iam.create_role(RoleName="idle", AssumeRolePolicyDocument=TRUST)
    trails.create_trail(Name="all", S3BucketName="events")
    trails.start_logging(Name="all")
    before = time.time()
    assert "Incomplete" not in api.search_events()
    main.stop()
    standby = restore_serving(site, "b")
    standby.spawn()
    standby.reports("standby_stale", "has not acknowledged")
    main.start()
    standby.wait_until_ready()

    def last_use(key: str) -> object:
        return kms.get_key_last_usage(KeyId=key).get("KeyLastUsage", {}).get("Operation")

    def is_read(name: str) -> bool:
        return "LastAccessedDate" in secrets.describe_secret(SecretId=name)

    encrypt(standby, used)
    standby.connect("secretsmanager").get_secret_value(SecretId="used")
    wait(main, lambda: last_use(used) == "Encrypt" and is_read("used"))
    wait(main, lambda: api.search_events(Resource=used, Operations=["Encrypt"])["Events"])
    assert [caller["Operation"] for caller in api.list_key_dependents(used)["Use"]["Callers"]] == ["Encrypt"]
    assert "Incomplete" not in api.search_events()
    assert not is_read("late") and iam.get_role(RoleName="idle")["Role"]["RoleLastUsed"] == {}
    assert len(list(site.target.glob("standby-*/*.journal"))) <= 2

    # Only the audit log has this use.
    with site.outage():
        report = (standby.data / "standby-uses").read_bytes()
        encrypt(standby, late)
        standby.connect("sts", user).get_caller_identity()
        standby.connect("secretsmanager").get_secret_value(SecretId="late")
        standby.kill()
        (standby.data / "standby-uses").write_bytes(report)
    remove_reports(site)
    clock.set_ahead(200)
    main.reports("standby_silent", "has not reported")
    assert LACKS_STANDBY in str(api.search_events()["IncompleteReasons"])
    assert LACKS_STANDBY in main.command("audit", "list")
    assert "Incomplete" not in api.search_events(EndTime=before)
    assert trails.get_trail_status(Name="all")["LatestDeliveryError"] == "AuditLogIncomplete"
    assert "Silent standbys: " in str(api.revoke_sessions("role", "idle"))
    assert "has not reported its uses" in error_of(lambda: last_use(late))
    assert is_read("late") and "RoleLastUsed" not in iam.get_role(RoleName="idle")["Role"]
    assert "has not reported its uses" in error_of(iam.get_account_authorization_details)
    rows = {row["Arn"]: row for row in api.search_keys()["Keys"]}
    assert "LastUsedDate" in rows[used] and "kms:GetKeyLastUsage" in rows[late]["Denied"]
    assert "has not reported" in str(api.list_key_dependents(late)["IncompleteReasons"])
    standby.start()
    main.ends("standby_silent")
    assert (last_use(late), last_use(idle)) == ("Encrypt", None)
    wait(main, lambda: api.search_events(Resource=late, Operations=["Encrypt"])["Events"])
    assert (is_read("late"), is_read("idle")) == (True, False)
    assert "LastAccessedDate" in secrets.list_secret_version_ids(SecretId="late")["Versions"][0]
    assert iam.get_access_key_last_used(AccessKeyId=user["AccessKeyId"])["AccessKeyLastUsed"]["ServiceName"] == "sts"

    standby.kill()
    clock.sign_requests(monkeypatch)
    remove_reports(site)
    clock.set_ahead(400)
    main.reports("standby_silent")
    assert "no gap" in main.command("audit", "accept-gaps")
    assert "this standby has reported no use" in main.command(*remedy(main, "standby_silent"))
    main.ends("standby_silent")
    assert last_use(idle) is None
    assert "Incomplete" not in api.search_events(StartTime=clock.now().timestamp() + 1)
    assert "LatestDeliveryError" not in trails.get_trail_status(Name="all")


@pytest.mark.long
def test_a_copy_of_it_is_another_standby(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), serving(site)
    standby.stop()
    copy = copy_of(site, standby)
    copy.settings["standby"] = SETTINGS
    copy.configure()
    with site.outage():
        copy.spawn()
        copy.reports("standby_stale", "has not acknowledged")
    copy.wait_until_ready()
    assert_decrypts(main, encrypt(copy, key))
    standby.start()
    wait(standby, lambda: LACKS_STANDBY in standby.command("audit", "list"))
    assert standby.command("seal").count("may go on decrypting") == 1
    assert main.command("seal").count("may go on decrypting") == 2


def test_no_slot_that_it_may_need_is_removed_unasked(site: Site) -> None:
    main = site.begin(site.single("a"))
    standby, secret = serving(site), ("--secret-file", "../secret")
    printed = main.command("slot", "add", "second", "--shares", "2", "--threshold", "2", *secret)
    shares = "\n".join(re.findall(r"srshare1-\S+", printed))
    (site.folder / "new").write_text(shares)
    main.command("slot", "test", "second", "--secret-file", "../new")
    remove = ("slot", "remove", "initial", *secret)
    assert "or pass --allow-sealed-start" in main.command(*remove, "--allow-sealed-standby", status=1)
    # The [seal] of both sites names this file.
    site.set_secret(shares)
    for options in [(), ("--allow-sealed-start",)]:
        refusal = main.command(*remove, *options, status=1)
        assert "seals at once" in refusal and "each standby, and then pass --allow-sealed-standby" in refusal
    main.command(*remove, "--allow-sealed-standby")
    ciphertext = encrypt(main, new_key(main))
    # It seals for a moment, and then opens the new slot.
    wait(standby, lambda: not error_of(lambda: assert_decrypts(standby, ciphertext)))
    assert "initial" not in standby.command("slot", "list")


def test_a_hold_of_the_main_site_stops_it_or_says_that_it_cannot(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext, standby = encrypt(main, new_key(main)), serving(site)
    assert "cannot confirm" in main.command("seal")
    assert_in_time(lambda: not standby.is_ready())
    with site.outage():
        standby.kill()
        standby.spawn()
        assert_stale(standby, ciphertext, "sealed by an operator")
    main.command("unseal", "--secret-file", "../secret")
    standby.wait_until_ready()
    assert_decrypts(standby, ciphertext)
    with site.outage():
        assert "may go on decrypting" in main.command("seal", status=1)
    assert not main.is_ready()
    main.command("unseal", "--secret-file", "../secret")
    promote(standby)
    main.reports("superseded")
    main.command("seal")


@pytest.mark.long
def test_it_serves_beside_an_unmounted_target_and_after_a_failed_promotion(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext = encrypt(main, new_key(main))
    standby = restore_serving(site, "b")
    standby.settings["anchor"] = {"file": str(anchor := standby.folder / "disk/anchor")}
    standby.configure()
    standby.start()
    main.kill()
    with site.outage():
        site.target.mkdir(parents=True)
        standby.kill()
        standby.start()
        standby.reports("standby_behind", "may not be mounted")
        assert_decrypts(standby, ciphertext)
        standby.reports("standby_silent", "may not be mounted")
        shutil.rmtree(site.target.parent)

    assert "anchor file" in standby.command("promote", "--yes", status=1)
    assert_decrypts(standby, ciphertext)
    (other := site.single("other")).command("init", "--shares", "2", "--threshold", "2")
    anchor.parent.mkdir()
    shutil.copy(other.data / "anchor", anchor)
    assert "belongs to another store" in standby.command("promote", "--yes", status=1)
    assert_decrypts(standby, ciphertext)
    assert "must be unsealed again" not in standby.log()
    anchor.unlink()
    promote(standby)
    assert_decrypts(standby, ciphertext, encrypt(standby, new_key(standby)))


def test_a_check_of_one_history_vouches_for_no_other(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext, standby = encrypt(main, new_key(main)), serving(site)
    wait(standby, (standby.data / "standby-notes").exists)
    standby.stop()
    main.stop()
    recovery(staging := site.single("staging"))
    staging.start()
    new_key(staging)
    settings = standby.settings.pop("standby")
    standby.configure()
    start_standby(standby)
    wait(standby, lambda: journal(standby).get("name") == journal(staging)["name"])
    standby.stop()
    standby.settings["standby"] = settings
    standby.configure()
    with site.outage():
        standby.spawn()
        assert_stale(standby, ciphertext, "has not yet checked")


def test_the_chart_s_start_makes_it_a_standby_and_never_a_new_server(site: Site) -> None:
    main, standby = site.single("a"), site.single("b")
    standby.settings["standby"] = SETTINGS
    standby.configure()
    start = ["init", "--unattended", "--secret-file", "../secret"]
    site.initialize(main)
    standby.command(*start, status=1)
    main.start()
    ciphertext = encrypt(main, new_key(main))
    assert "created as a standby" in standby.command(*start)
    assert "already initialized" in standby.command(*start)
    standby.start()
    assert_decrypts(standby, ciphertext)
    assert standby.status()["restrictions"]["change"] == "read_only"


def test_a_restart_forgets_no_revocation_that_a_full_disk_has_kept_out(site: Site) -> None:
    main, standby = site.begin(site.single("a")), site.single("b")
    ciphertext = encrypt(main, key := new_key(main))
    standby.settings["standby"] = SETTINGS
    standby.configure()
    standby.data.mkdir()
    if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=128m,mode=700", "tmpfs", standby.data]):
        pytest.skip("only root can mount a small disk")
    site.callback(subprocess.call, ["umount", "--lazy", standby.data])
    follow_guide(standby, "restore --standby")
    standby.start()
    notes = standby.data / "standby-notes"
    wait(standby, notes.exists)
    subprocess.run(["dd", "if=/dev/zero", f"of={standby.data}/fill", "bs=1M"], capture_output=True, check=False)
    main.connect("kms").disable_key(KeyId=key)
    wait(standby, lambda: not standby.is_ready() and not notes.exists())
    with site.outage():
        standby.kill()
        (standby.data / "fill").unlink()
        standby.spawn()
        standby.reports("standby_behind", "its state is")
        assert_stale(standby, ciphertext, "has not yet checked")
    wait(standby, standby.is_ready)
    assert "DisabledException" in error_of(lambda: assert_decrypts(standby, ciphertext))


@pytest.mark.parametrize("is_restarted", [pytest.param(False, marks=pytest.mark.long), True])
def test_no_restart_or_promotion_revives_a_key_that_a_provider_has_withdrawn(site: Site, is_restarted: bool) -> None:
    with mock_issuer.running() as issuer:
        site.more_configuration = issuer.table(2)
        main = site.begin(site.single("a"))
        role = mock_issuer.create_role(main.connect("iam"), ACCOUNT, issuer.host)
        tokens = [issuer.token("first"), issuer.token("second")]
        standby = serving(site)

        def accepted() -> list[bool]:
            return [mock_issuer.assume(standby.endpoint, role, token) == "OK" for token in tokens]

        def restart() -> None:
            standby.kill()
            standby.start()
            standby.reports("oidc_keys_missing")
            assert accepted() == [False, False]

        assert accepted() == [True, False]
        main.kill()
        issuer.keys = ["second"]
        wait(standby, lambda: accepted() == [False, True])
        issuer.faults[mock_issuer.METADATA] = (503, "")
        if is_restarted:
            restart()
        promote(standby)
        assert accepted() == [False, not is_restarted]
        restart()

        # The keys that it has stored itself outlast a restart, as on any server.
        issuer.faults.clear()
        wait(standby, lambda: "stored new keys" in standby.log())
        issuer.faults[mock_issuer.METADATA] = (503, "")
        standby.kill()
        standby.start()
        assert accepted() == [False, True]


def test_a_withdrawal_that_only_the_main_site_has_seen_holds_at_the_standby(site: Site) -> None:
    with mock_issuer.running() as issuer:
        issuer.keys = ["first", "second"]
        site.more_configuration = issuer.table(2)
        main = site.begin(site.single("a"))
        role = mock_issuer.create_role(main.connect("iam"), ACCOUNT, issuer.host)
        withdrawn, kept = issuer.token("first"), issuer.token("second")
        site.more_configuration = issuer.table(3600)
        standby = serving(site)
        assert mock_issuer.assume(standby.endpoint, role, withdrawn) == "OK"
        issuer.keys = ["second"]
        wait(main, lambda: mock_issuer.assume(main.endpoint, role, withdrawn) != "OK")
        issuer.faults[mock_issuer.METADATA] = (503, "")
        assert_in_time(lambda: mock_issuer.assume(standby.endpoint, role, withdrawn) != "OK")
        assert mock_issuer.assume(standby.endpoint, role, kept) == "OK"


def totp(seed: bytes, step: int) -> str:
    """RFC 6238."""
    tag = hmac.digest(base64.b32decode(seed), step.to_bytes(8), "sha1")
    return f"{(int.from_bytes(tag[tag[-1] & 15 :][:4]) & 0x7FFFFFFF) % 1_000_000:06}"


def test_it_tells_no_right_mfa_code_from_a_wrong_one(site: Site) -> None:
    main = site.begin(site.single("a"))
    iam = main.connect("iam")
    iam.create_user(UserName="ann")
    user = iam.create_access_key(UserName="ann")["AccessKey"]
    device = iam.create_virtual_mfa_device(VirtualMFADeviceName="ann")["VirtualMFADevice"]
    standby = serving(site)
    serial, step = device["SerialNumber"], int(time.time()) // 30
    first, second, third = (totp(device["Base32StringSeed"], step + ahead) for ahead in (-1, 0, 1))
    iam.enable_mfa_device(UserName="ann", SerialNumber=serial, AuthenticationCode1=first, AuthenticationCode2=second)
    wait(standby, lambda: standby.connect("iam").list_mfa_devices(UserName="ann")["MFADevices"])

    def log_in(node: Node, code: str) -> str:
        return error_of(lambda: node.connect("sts", user).get_session_token(SerialNumber=serial, TokenCode=code))

    assert SETTINGS["main_site"] in log_in(standby, third) == log_in(standby, first)
    assert not log_in(main, third)


def test_it_refuses_objects_and_the_keys_of_a_custom_key_store(site: Site) -> None:
    [port] = free_ports(1)
    certificate, private_key = self_signed(site.folder, "proxy", HOST)
    site.enter_context(FakeProxy(certificate, private_key, port))
    site.more_configuration = (
        '[[service]]\nprincipal = "s3.amazonaws.com"\nsocket = "s3.sock"\n'
        f'[[xks_endpoint]]\nuri = "https://{HOST}"\naddress = "127.0.0.1:{port}"\nca = "{certificate}"\n'
    )
    main = site.begin(site.single("a"))
    store = Store(main.connect("kms"), **proxy_settings())
    store.connect()
    ciphertext = encrypt(main, key := store.create_key())
    standby = serving(site)
    assert SETTINGS["main_site"] in error_of(lambda: encrypt(standby, key))
    assert SETTINGS["main_site"] in error_of(lambda: assert_decrypts(standby, ciphertext))
    _, endpoint = site.enter_context(Deployment(standby.folder)).gateway("--folder", "objects")
    s3 = s3_client(endpoint, (site.root["AccessKeyId"], site.root["SecretAccessKey"]))
    assert SETTINGS["main_site"] in error_of(lambda: s3.get_object(Bucket="orders", Key="first"))


@pytest.mark.long
def test_its_audit_log_is_pruned_and_stays_intact(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, standby = new_key(main), serving(site)
    encrypt(standby, key)
    time.sleep(1)
    pruned = standby.command("audit", "prune", "--before", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()))
    assert "kms:Encrypt" not in standby.command("audit", "list"), pruned
    standby.stop()
    assert "intact" in standby.command("audit", "verify")

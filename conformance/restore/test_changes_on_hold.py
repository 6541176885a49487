"""What a restored server accepts on hold survives a second loss, and never harms its original."""

import json
import shutil

import pytest
from journal_site import (
    Site,
    assert_decrypts,
    destroy,
    encrypt,
    keys,
    new_key,
    recovery,
    wait,
    wait_for_copy,
    wait_for_digest_key,
)
from nodes import Node
from second_site import error_of, serving
from snapshots import key_state
from standbys import create_standby, promote

UNATTENDED = ("init", "--unattended", "--secret-file", "../secret")


def recover_unattended(node: Node) -> None:
    """Loses the disk of `node`, and starts it as the Helm chart does."""
    destroy(node)
    node.command(*UNATTENDED)
    node.start()
    node.reports("restore_hold")


def conditions(node: Node) -> set[str]:
    return {condition["name"] for condition in node.status()["conditions"]}


@pytest.mark.parametrize("site", ["folder", "bucket"], indirect=True)
def test_a_server_that_recovers_by_itself_twice_loses_nothing(site: Site) -> None:
    main = site.begin(site.single("a"))
    doomed, iam = new_key(main), main.connect("iam")
    main.connect("kms").schedule_key_deletion(KeyId=doomed)
    iam.create_user(UserName="leaver")
    user = iam.create_access_key(UserName="leaver")["AccessKey"]
    ciphertexts = [encrypt(main, new_key(main))]

    recover_unattended(main)
    assert not list(site.target.glob("held-*"))
    ciphertexts.append(encrypt(main, new_key(main)))
    main.connect("kms").cancel_key_deletion(KeyId=doomed)
    main.connect("iam").delete_access_key(UserName="leaver", AccessKeyId=user["AccessKeyId"])
    assert "journal_failing" not in conditions(main)

    recover_unattended(main)
    assert key_state(main, doomed) == "Disabled"
    assert "InvalidClientTokenId" in error_of(main.connect("sts", user).get_caller_identity)
    ciphertexts.append(encrypt(main, new_key(main)))
    main.command("resume", "--yes")
    ciphertexts.append(encrypt(main, new_key(main)))
    assert "history_forked" not in conditions(main)

    recover_unattended(main)
    assert_decrypts(main, *ciphertexts)


def test_a_copy_beside_its_original_revokes_but_takes_no_key_even_while_that_restarts(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    wait_for_digest_key(main)
    wait_for_copy(main)
    copy = site.restored("copy")
    assert "backup journal" in error_of(lambda: new_key(copy))
    copy.reports("journal_failing", "another server writes the journal")
    main.stop()
    answer = copy.connect("kms").disable_key(KeyId=key)
    assert answer["ResponseMetadata"]["HTTPHeaders"]["x-strongroom-uncopied"] == "true"
    assert key_state(copy, key) == "Disabled"
    main.start()
    assert key_state(main, key) == "Enabled" and not list(site.target.glob("held-*"))


def test_an_original_that_returns_goes_on_and_names_what_a_copy_has_accepted(site: Site) -> None:
    main = site.begin(site.single("a"))
    key = new_key(main)
    main.stop()
    copy = site.restored("copy")
    copy.connect("kms").disable_key(KeyId=key)
    ciphertext = encrypt(copy, copied := new_key(copy))

    main.start()
    later = new_key(main)
    assert key_state(main, key) == "Enabled"
    assert "backup journal" in error_of(lambda: new_key(copy))
    assert keys(site.restored("third")) == {key, later}
    remedy = main.reports("history_forked", "a restored server accepted")["next_step"].split("`")[1].split()[1:]
    remedy[remedy.index("KEY")] = copied
    main.command(*remedy, "--secret-file", "../secret")
    main.connect("kms").enable_key(KeyId=copied)
    assert_decrypts(main, ciphertext)
    [held] = site.target.glob("held-*")
    shutil.move(held, site.folder)
    main.stop()
    main.start()
    new_key(main)
    assert "history_forked" not in conditions(main)


def test_no_standby_or_earlier_restore_passes_over_the_changes_of_a_hold(site: Site) -> None:
    main = site.begin(site.single("a"))
    ciphertext = encrypt(main, key := new_key(main))
    second_site, standby = serving(site), create_standby(site.single("b"))
    destroy(main)
    earlier, held = site.restored("earlier"), site.restored("held")
    held.connect("kms").disable_key(KeyId=key)
    destroy(held)

    second_site.reports("standby_stale", "a restored server on hold")
    assert "may lack changes" in error_of(lambda: assert_decrypts(second_site, ciphertext))
    assert "strongroom recover" in standby.command("promote", "--yes", status=1)
    assert "--keep" in earlier.command("resume", "--yes", status=1)
    destroy(earlier)

    recovered = site.single("recovered")
    result = recovery(recovered)
    assert not result["may_lack_keys"]
    recovered.start()
    assert key_state(recovered, key) == "Disabled"
    second_site.stop()
    second_site.settings["standby"]["follow"] = result["comparison"]["stopped_standbys"].split('"')[1]
    second_site.configure()
    second_site.start()
    wait(second_site, lambda: "DisabledException" in error_of(lambda: assert_decrypts(second_site, ciphertext)))


def test_a_server_on_hold_is_no_longer_ready_once_its_serving_standby_is_promoted(site: Site) -> None:
    main = site.begin(site.single("a"))
    second_site = serving(site)
    recover_unattended(main)
    assert main.is_ready()
    promote(second_site)
    wait(main, lambda: not main.is_ready())
    assert json.loads(main.monitor("/ready"))["reasons"] == ["may_be_superseded"]
    assert second_site.is_ready()


def test_a_former_main_site_that_recovers_by_itself_is_not_ready_once_it_lacks_a_revocation(site: Site) -> None:
    main = site.begin(site.single("a"))
    key, second_site = new_key(main), serving(site)
    destroy(main)
    promote(second_site)
    main.command(*UNATTENDED)
    main.spawn()
    main.reports("restore_hold")
    second_site.connect("kms").disable_key(KeyId=key)
    main.reports("restore_hold", "may lack keys and revocations")
    assert json.loads(main.monitor("/ready")) == {"ready": False, "reasons": ["may_be_superseded"]}
    assert second_site.is_ready()

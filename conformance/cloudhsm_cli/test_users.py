"""Users, the shell, and what is never told."""

from collections.abc import Iterator
from typing import Any

import pytest
from command_line import CloudHsm


@pytest.fixture(scope="module")
def hsm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[CloudHsm]:
    hsm = CloudHsm(tmp_path_factory.mktemp("cloudhsm"))
    hsm.start()
    yield hsm
    hsm.stop()


def listed(username: str, role: str, locked: str = "false") -> dict[str, Any]:
    """A user as `user list` shows it."""
    return {
        "username": username,
        "role": role,
        "locked": locked,
        "mfa": [],
        "quorum": [],
        "cluster-coverage": "full",
    }


def test_users_come_and_go(hsm: CloudHsm) -> None:
    created = hsm.admin("user create --username Alice --role crypto-user --password password123")
    assert created == {"username": "alice", "role": "crypto-user"}
    users = hsm.answer("user list")["users"]
    assert users == [
        listed("admin", "admin"),
        listed("user", "crypto-user"),
        listed("alice", "crypto-user"),
        listed("app_user", "internal(APPLIANCE_USER)"),
    ]
    changed = hsm.answer(
        "user change-password --username alice --role crypto-user --password password456",
        "crypto-user alice:password123",
    )
    assert changed == {"username": "alice", "role": "crypto-user"}
    for _ in range(5):
        hsm.answer("key list", "crypto-user alice:wrong-guess", status=1)
    assert listed("alice", "crypto-user", "true") in hsm.answer("user list")["users"]
    hsm.answer("key list", "crypto-user alice:password456", status=1)
    assert "no such user" in hsm.admin("user unlock --username alice --role admin", status=1)
    assert hsm.admin("user unlock --username alice --role crypto-user") == created
    hsm.answer("key list", "crypto-user alice:password456")
    hsm.admin("user change-password --username alice --role crypto-user --password password789")
    assert hsm.answer("key list", "crypto-user alice:password789")["total_key_count"] == 0
    hsm.answer("user delete --username alice --role crypto-user", status=1)
    assert hsm.admin("user delete --username alice --role crypto-user") == created


def test_the_shell_does_the_same(hsm: CloudHsm) -> None:
    answers = hsm.shell("""
login --username user --role crypto-user
1234
key generate-symmetric aes \\
--label "my key" \\
--key-length-bytes 16 --session
key list --filter attr.label="my key"
logout
key list
quit
user list
""".lstrip(), status=1)  # fmt: skip
    assert [answer["error_code"] for answer in answers] == [0, 0, 0, 0, 1]
    assert answers[0]["data"] == {"username": "user", "role": "crypto-user"}
    assert answers[2]["data"]["total_key_count"] == 1
    assert answers[3]["data"] == "Logout successful"


def test_logins_without_a_role(hsm: CloudHsm) -> None:
    answers = hsm.shell("login --username admin --password 1234\nlogin --username nobody --password 1234\n", status=1)
    assert answers[0]["data"] == {"username": "admin", "role": "admin"}
    assert answers[1]["data"] == "There is no user nobody"


def test_no_answer_repeats_a_password(hsm: CloudHsm) -> None:
    secret = "hunter2hunter2"
    for command in (
        f"login --username user --role crypto-user --password {secret}",
        f"login --username nobody --role admin --password {secret}",
        f"user create --username bob --role crypto-user --password {secret}{secret}{secret}",
        f"cluster activate --password {secret}",
    ):
        assert secret not in str(hsm.admin(command, status=1))
    assert secret not in str(hsm.answer("key list", f"crypto-user user:{secret}", status=1))
    assert secret not in (hsm.folder / "server.log").read_text()


def test_the_hsm_is_told_of(hsm: CloudHsm) -> None:
    (found,) = hsm.answer("cluster hsm-info")["hsms"]
    assert list(found) == [
        "vendor",
        "model",
        "serial-number",
        "hardware-version-major",
        "hardware-version-minor",
        "firmware-version-major",
        "firmware-version-minor",
        "firmware-build-number",
        "firmware-id",
        "fips-state",
    ]
    assert all(isinstance(value, str) for value in found.values())

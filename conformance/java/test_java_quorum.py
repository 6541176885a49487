"""A Java application uses a key that is under dual control."""

import pytest
from command_line import CloudHsm


@pytest.mark.long
def test_an_application_encrypts_with_a_key_whose_management_needs_a_quorum(
    tmp_path_factory: pytest.TempPathFactory, java: list[str]
) -> None:
    hsm = CloudHsm(tmp_path_factory.mktemp("quorum"))
    hsm.start()
    try:
        for name, role in {"admin2": "admin", "admin3": "admin", "alice": "crypto-user", "bob": "crypto-user"}.items():
            hsm.admin(f"user create --username {name} --role {role} --password password")
            login = ["env", f"CLOUDHSM_ROLE={role}", f"CLOUDHSM_PIN={name}:password"]
            hsm.run(*login, str(hsm.cli), "user", "register-key", "--key", f"{name}.key", "--no-passphrase")
        make = """key generate-symmetric aes --label records --key-length-bytes 32 \\
            --attributes encrypt=true decrypt=true --share-crypto-users bob user --manage-key-quorum-value 2"""
        hsm.answer(make, "crypto-user alice:password")
        assert hsm.run(*java, "ManagedKey", "user:1234", "records") == "true\n"
    finally:
        hsm.stop()

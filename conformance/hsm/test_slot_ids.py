"""A slot ID, and an index in the list of slots, keep naming their cluster."""

import pathlib

from hsm import Hsm


def test_removing_a_cluster_gives_its_slot_to_no_other(token: Hsm, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "pkcs11.toml"
    own = pathlib.Path(token.environment()["STRONGROOM_PKCS11"]).read_text()
    file.write_text(f'[[cluster]]\nname = "first"\nsocket = "absent.sock"\n{own}')
    configured = ("env", f"STRONGROOM_PKCS11={file}")
    token.run(*configured, str(token.program), "cloudhsm", "configure", "remove-cluster", "--cluster-id", "first")
    login = (*configured, "pkcs11-tool", "--module", token.module, "--login", "--pin", "1234", "--list-objects")
    for selector in (["--slot"], ["--slot-index"], ["--list-token-slots", "--slot-index"]):
        token.run(*login, *selector, "1")
        assert "TOKEN_NOT_RECOGNIZED" in token.run(*login, *selector, "0", status=1)
    assert "TOKEN_NOT_RECOGNIZED" in token.run(*login, status=1)
    assert "SLOT_ID_INVALID" in token.run(*login, "--slot", "2", status=1)

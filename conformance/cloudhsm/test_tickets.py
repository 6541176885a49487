"""An admin's login outlasts the loss of its HSM for as long as the application is in use."""

import os
import pathlib
import signal

import pytest
from audit_failures import outcomes
from cluster import PASSWORD, ZONES, Cluster, Owner, until
from command_line import Shell
from moved_clock import MovedClock

HOUR = 3600


@pytest.mark.parametrize(
    ("uses", "error_code"), [pytest.param([7, 14], 0, marks=pytest.mark.long), ([], 1)], ids=["busy", "idle"]
)
def test_only_use_renews_a_ticket(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch, uses: list[int], error_code: int
) -> None:
    owner, clock = Owner(tmp_path_factory.mktemp("o")), MovedClock(tmp_path_factory.mktemp("c"))
    owner.program = clock.program
    clock.sign_requests(monkeypatch)
    command_line = pathlib.Path(clock.program).with_name("cloudhsm-cli")
    command_line.symlink_to(clock.program)
    owner.start()
    try:
        cluster = Cluster(owner)
        cluster.begin(ZONES[:1])
        environment = os.environ | {"STRONGROOM_PKCS11": cluster.configuration}
        with Shell(str(command_line), owner.folder, environment) as shell:
            shell.send(f"login --username admin --role admin --password '{PASSWORD}'\n")
            for hours in uses:
                clock.set_ahead(hours * HOUR)
                shell.send("user list\n")
            clock.set_ahead(14 * HOUR)
            [process] = owner.hsm_processes()
            os.kill(process, signal.SIGKILL)
            until(owner.hsm_processes, lambda running: bool(running) and process not in running)
            cluster.wait("ACTIVE", 1)
            shell.type("user delete --username alice --role crypto-user\n")
            answer = shell.read()
            assert answer["error_code"] == error_code, answer
        outcome, code = ("failed", "UserNotLoggedIn") if error_code else ("success", None)
        assert until(lambda: outcomes(owner.data, outcome, "CN_TICKET_LOGIN"), bool) == [code]
    finally:
        owner.stop()

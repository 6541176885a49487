"""A moved data folder may be a clone, so it destroys nothing and changes no other system until it is resumed."""

import secrets
import time

import pytest
from audited_server import ACCOUNT
from journal_site import Site, move, wait
from nodes import Node
from rotation_runner import Response, webhook

FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:rotate"
# Without the guard, a server repeats an open step within about a second of its start.
QUIET_SECONDS = 3


@pytest.mark.parametrize("has_target", [True, False])
def test_it_continues_no_rotation_until_it_is_resumed(site: Site, has_target: bool) -> None:
    def configured(node: Node) -> Node:
        if not has_target:
            node.settings["backup"] = {}
            node.configure()
        return node

    token = site.folder / "token"
    token.touch(mode=0o600)
    token.write_text(secrets.token_hex(24))
    with webhook() as function:
        site.more_configuration = (
            f'[[rotation]]\nfunction = "{FUNCTION}"\nurl = "{function.url}"\ntoken_file = "{token}"\n'
        )
        site.admit(main := configured(site.single("a")))
        client = main.connect("secretsmanager")
        secret = client.create_secret(Name="database", SecretString="first")["ARN"]
        function.behaviours[secret] = lambda *_: Response(body=b"{}", function_error="Unhandled")
        client.rotate_secret(SecretId=secret, RotationLambdaARN=FUNCTION)
        wait(main, lambda: function.steps(secret))
        moved = configured(move(site, main))
        before = len(function.steps(secret))
        moved.start()
        moved.reports("deletion_held", "moved or copied")
        assert moved.status()["restrictions"] == {"destroy": "uncompared"}
        time.sleep(QUIET_SECONDS)
        assert len(function.steps(secret)) == before
        wait(moved, lambda: "not yet compared" not in moved.command("resume", "--dry-run"))
        moved.command("resume", "--yes")
        wait(moved, lambda: len(function.steps(secret)) > before)
        moved.stop()
        moved.start()
        wait(moved, lambda: not moved.status()["restrictions"])


def test_it_is_not_resumed_before_it_has_read_its_target(site: Site) -> None:
    moved = move(site, site.begin(site.single("a")))
    with site.outage():
        moved.start()
        moved.reports("deletion_held", "moved or copied")
        assert "repair the target" in moved.command("resume", "--yes", status=1)
    moved.ends("journal_failing")
    moved.command("resume", "--yes")
    wait(moved, lambda: not moved.status()["restrictions"])

"""The page of identity providers shows the issuers that `provider list` prints, as they apply to the account."""

import json
import subprocess
from pathlib import Path

import console_server
import identity_provider
import mock_issuer
import pytest
from console_page import opened
from console_server import Account, ConsoleServer, allow
from pages import ROOT
from playwright.sync_api import Browser, expect

pytestmark = pytest.mark.long

SUPPORT = ROOT / "conformance/support"


def provider(server: ConsoleServer, *arguments: str) -> str:
    command = [server.program, "provider", *arguments, "--data", str(server.data)]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def test_the_page_shows_every_issuer_and_whether_it_admits_sessions(browser: Browser, tmp_path: Path) -> None:
    with (
        mock_issuer.running() as issuer,
        console_server.running(tmp_path, "--oidc", str(SUPPORT / "oidc.toml")) as server,
        opened(browser, server.console) as console,
    ):
        account, keys = Account(server), tmp_path / "keys.json"
        role = mock_issuer.create_role(account.iam, account.id, issuer.host)
        issuer.keys = ["a"]
        keys.write_text(json.dumps(issuer.document("/keys")))
        provider(server, "add", "--issuer", f"https://{issuer.host}", "--audience", "app", "--keys", str(keys))
        rows = console.rows("Identity providers")

        def check(host: str, *cells: str) -> None:
            expect(rows.filter(has_text=host).get_by_role("cell")).to_contain_text([host, *cells])

        def admits(audience: str) -> bool:
            return mock_issuer.assume(server.endpoint, role, issuer.token("a", {"aud": audience})) == "OK"

        console.sign_in(account.root, "providers")
        listed = [entry["issuer"] for entry in json.loads(provider(server, "list", "--json"))]
        expect(rows.locator("strong")).to_have_text([url.removeprefix("https://") for url in listed])
        check(identity_provider.HOST, "Trusted", "sts.amazonaws.com", "The server's configuration")
        check(issuer.host, "Trusted", "app", "Added by an operator")
        assert admits("app")

        account.iam.create_open_id_connect_provider(Url="https://login.example.com", ClientIDList=["shop"])
        created = account.iam.create_open_id_connect_provider(Url=f"https://{issuer.host}", ClientIDList=["own"])
        console.click("Refresh")
        check("login.example.com", "Not set up", "shop", "This account")
        check(issuer.host, "Trusted", "own")
        assert (admits("app"), admits("own")) == (False, True)

        arn = created["OpenIDConnectProviderArn"]
        account.iam.remove_client_id_from_open_id_connect_provider(OpenIDConnectProviderArn=arn, ClientID="own")
        console.click("Refresh")
        check(issuer.host, "No audience")
        assert (admits("app"), admits("own")) == (False, False)

        account.iam.delete_open_id_connect_provider(OpenIDConnectProviderArn=arn)
        console.click("Refresh")
        check(issuer.host, "Rejected")
        assert (admits("app"), admits("own")) == (False, False)

        console.go_to(f"https://{identity_provider.HOST}")
        expect(rows.locator("strong")).to_have_text([identity_provider.HOST])

        # Another account sees nothing of this one's choices, and the audiences need their own permission.
        lister = Account(server).user("lister", allow("iam:ListOpenIDConnectProviders"))
        with opened(browser, server.console) as other:
            other.sign_in(lister, "providers")
            expect(other.rows("Identity providers")).to_have_count(2)
            for row in other.rows("Identity providers").all():
                expect(row.get_by_role("cell")).to_contain_text(["Trusted", "Needs iam:GetOpenIDConnectProvider"])

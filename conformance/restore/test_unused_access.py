"""Neither site calls a permission unused that is used at the other."""

import datetime

import pytest
from access_api import AccessApi
from cluster import until
from journal_site import Site
from periods import start_period
from second_site import serving
from standbys import promote


@pytest.mark.long
def test_a_permission_that_is_used_only_at_the_other_site_gets_no_advice(site: Site) -> None:
    main = site.begin(site.single("a"))
    iam, secrets = main.connect("iam"), main.connect("secretsmanager")
    iam.create_user(UserName="app")
    app = iam.create_access_key(UserName="app")["AccessKey"]
    for name in ("at-standby", "at-main", "idle"):
        secrets.create_secret(Name=name, SecretString="a")
        AccessApi(main.endpoint, site.root).allow("app", "secret", name)
    request: dict[str, object] = {"StartTime": datetime.datetime.fromisoformat(start_period()).timestamp()}

    def review(endpoint: str) -> tuple[int, int, str]:
        answer = AccessApi(endpoint, site.root)._call("ListUnusedAccess", request)
        return len(answer["Findings"]), len(answer["Undetermined"]), " ".join(answer["Warnings"])

    assert review(main.endpoint) == (3, 0, "")
    standby = serving(site)
    standby.connect("secretsmanager", app).get_secret_value(SecretId="at-standby")
    until(lambda: review(main.endpoint), lambda found: found == (2, 0, ""))

    main.connect("secretsmanager", app).get_secret_value(SecretId="at-main")
    main.stop()
    promote(standby)
    # Until the former log has arrived, there is no advice at all.
    assert until(lambda: review(standby.endpoint), lambda found: found[0] > 0)[:2] == (1, 0)

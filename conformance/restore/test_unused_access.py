"""Neither site calls a permission unused while its log lacks the calls of the other."""

import datetime

from access_api import AccessApi
from journal_site import Site
from periods import start_period
from second_site import serving
from standbys import promote


def test_a_permission_that_is_used_only_at_the_other_site_gets_no_advice(site: Site) -> None:
    main = site.begin(site.single("a"))
    iam = main.connect("iam")
    iam.create_user(UserName="app")
    app = iam.create_access_key(UserName="app")["AccessKey"]
    main.connect("secretsmanager").create_secret(Name="db", SecretString="a")
    AccessApi(main.endpoint, site.root).allow("app", "secret", "db")
    request: dict[str, object] = {"StartTime": datetime.datetime.fromisoformat(start_period()).timestamp()}

    def review(endpoint: str) -> tuple[int, int, str]:
        answer = AccessApi(endpoint, site.root)._call("ListUnusedAccess", request)
        return len(answer["Findings"]), len(answer["Undetermined"]), " ".join(answer["Warnings"])

    assert review(main.endpoint) == (1, 0, "")
    standby = serving(site)
    standby.connect("secretsmanager", app).get_secret_value(SecretId="db")
    advised, withheld, warnings = review(main.endpoint)
    assert (advised, withheld, "A standby at another site" in warnings) == (0, 1, True)

    AccessApi(main.endpoint, site.root).allow("app", "key", main.connect("kms").create_key()["KeyMetadata"]["Arn"])
    request["StartTime"] = datetime.datetime.fromisoformat(start_period()).timestamp()
    main.connect("secretsmanager", app).get_secret_value(SecretId="db")
    main.stop()
    promote(standby)
    advised, withheld, warnings = review(standby.endpoint)
    assert (advised, withheld, "reaches back only to" in warnings) == (0, 2, True)

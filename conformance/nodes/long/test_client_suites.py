"""The client suites, with each call going to another of three nodes."""

import json
import os
import pathlib
import subprocess
import sys

import pytest
from etcd import Etcd
from nodes import Nodes
from pages import ROOT
from round_robin import serving

SUPPORT = ROOT / "conformance/support"

OWN_SERVER = "needs a development server"
NO_SERVER = "calls no server"
NO_GATEWAY = "needs a development server's S3 gateway"
UNREAD_BODY = "expects a response before the body is read, but the proxy reads it first"
NO_CREATION = "expects no CreateAccount event, which only a development server's accounts lack"
# Tests that cannot apply, and why.
OMITTED = {
    "python/table": "is a slow suite of its own",
    "python/vectors": "is a slow suite of its own",
    "python/test_access_agreement.py": OWN_SERVER,
    "python/test_alarm_actions.py": OWN_SERVER,
    "python/test_api_cors.py": OWN_SERVER,
    "python/test_faults.py": OWN_SERVER,
    "python/test_raised_quotas.py": OWN_SERVER,
    "python/test_terminal_input.py": OWN_SERVER,
    "cli/test_development.py": OWN_SERVER,
    "cli/test_validate_logs.py": OWN_SERVER,
    "python/test_request_signing.py": NO_SERVER,
    "python/test_s3_shapes.py": NO_SERVER,
    "python/test_shapes.py": NO_SERVER,
    "python/test_metrics.py": "reads the Prometheus counters of a single server",
    "python/test_drop_in.py": "uses the credentials that only a development server accepts",
    "python/test_cloudtrail_events.py::test_encryption": "expects a development server's access key ID",
    "python/test_condition_keys.py::test_global_keys_are_present[s3]": NO_GATEWAY,
    "python/test_denial_explanations.py::test_denied_calls_of_all": NO_GATEWAY,
    "python/test_denial_explanations.py::test_a_repetition_has_every_condition_key": NO_GATEWAY,
    "python/test_denial_explanations.py::test_nothing_is_recorded_of_another_account": NO_GATEWAY,
    "cli/test_cloudtrail.py::test_attributes_select[ReadOnly-false-expected3]": NO_CREATION,
    "cli/test_cloudtrail.py::test_another_account_sees_nothing": NO_CREATION,
    "cli/test_eks_token.py::test_a_cluster_learns_who_made_a_token": "presigns with development credentials",
    "python/test_bad_input.py::test_an_oversized_body_is_refused": UNREAD_BODY,
    "python/test_bad_input.py::test_an_announced_oversized_body_is_refused_unread": UNREAD_BODY,
}

PYTEST = [sys.executable, "-m", "pytest", *(f"--deselect={test}" for test in OMITTED)]
SUITES = {
    "boto3": [*PYTEST, "python"],
    "cli": [*PYTEST, "cli"],
    "encryption-sdk": [*PYTEST, "encryption_sdk"],
    "javascript": [
        "node",
        "--test",
        *(f"javascript/{name}.test.js" for name in ("kms", "cloudwatch", "encryption_sdk")),
    ],
}


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("suite", SUITES)
def test_a_suite_passes_with_each_call_at_another_node(suite: str, folder: pathlib.Path) -> None:
    keys = json.dumps(str(SUPPORT / "oidc-keys.json"))
    providers = (SUPPORT / "oidc.toml").read_text().replace('"oidc-keys.json"', keys)
    with Etcd(folder / "etcd") as etcd, Nodes(folder, etcd, configuration=providers) as nodes:
        for name in "abc":
            node = nodes.add(name)
            node.settings[""]["attestation_roots"] = str(SUPPORT / "attestation-root.pem")
            node.configure()
            nodes.admit(node)
        with serving(nodes) as proxy:
            environment = os.environ | {"AWS_ENDPOINT_URL": proxy.endpoint}
            done = subprocess.run(SUITES[suite], cwd=SUPPORT.parent, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert set(proxy.requests) == set("abc")
    # In other words than pytest's, so that these tests are not counted twice.
    print(f"{suite}: {proxy.requests.total()} calls")

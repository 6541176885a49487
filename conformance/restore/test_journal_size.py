"""The server's own metrics stay out of the journal, and custom ones stay in it."""

import datetime

from journal_site import Site, encrypt, new_key
from nodes import Node


def total(node: Node, namespace: str, name: str, **dimensions: str) -> float:
    now, hour = datetime.datetime.now(datetime.UTC), datetime.timedelta(hours=1)
    cloudwatch = node.connect("cloudwatch")
    pairs = [{"Name": key, "Value": value} for key, value in dimensions.items()]
    metric = {"Namespace": namespace, "MetricName": name, "Dimensions": pairs}
    assert cloudwatch.list_metrics(**metric)["Metrics"] == [metric]
    span = {"StartTime": now - hour, "EndTime": now + hour, "Period": 60}
    found = cloudwatch.get_metric_statistics(**metric, **span, Statistics=["Sum"])
    return float(sum(point["Sum"] for point in found["Datapoints"]))


def test_request_metrics_outlast_a_restart_without_entering_the_journal(site: Site) -> None:
    main = site.begin(site.single("a", journal="off"))
    key = new_key(main)
    main.settings["backup"]["journal"] = "required"
    main.configure()
    # The first round still runs without the journal.
    for _ in range(2):
        encrypt(main, key)
        main.connect("cloudwatch").put_metric_data(Namespace="App", MetricData=[{"MetricName": "Jobs", "Value": 5}])
        main.stop()
        main.start()
    new_key(main)
    for node, requests in (main, 2), (site.restored("b"), 1):
        assert total(node, "AWS/KMS", "SuccessfulRequest", KeyArn=key, Operation="Encrypt") == requests
        assert total(node, "App", "Jobs") == 10


def test_a_damaged_metric_store_is_reported_and_stops_nothing(site: Site) -> None:
    main = site.begin(site.single("a"))
    main.stop()
    (main.data / "local/store.db").write_bytes(b"x" * 5000)
    main.start()
    new_key(main)
    main.reports("job_failing", "`local`", "move that folder aside")
    main.stop()
    (main.data / "local").rename(site.folder / "aside")
    main.start()
    main.ends("job_failing")

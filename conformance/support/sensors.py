"""Ordinary files that stand in for a mainboard's tamper sensors."""

import pathlib

from nodes import Node

INTRUSION = "reported an intrusion"


def add_sensor(node: Node, *others: str, destroy_slots: bool = False) -> pathlib.Path:
    """Configures a quiet sensor, after the files `others`. The server reads them from its next start."""
    sensor = node.folder / "intrusion0_alarm"
    sensor.write_text("0\n")
    node.settings["tamper"] = {"sensors": [*others, sensor.name], "destroy_slots": destroy_slots}
    node.configure()
    return sensor


def audited(node: Node, name: str) -> list[dict[str, str]]:
    """The details of each audit event with this name."""
    return [event["serviceEventDetails"] for event in node.audit_events() if event["eventName"] == name]

"""A webhook on loopback that subscribes to conditions and events."""

import json

from alarms import Json, Webhook, topic
from deployment import eventually
from nodes import ACCOUNT

EVERYTHING = 'scope = "server"\nconditions = true\nevents = ["default"]'


def table(webhook: Webhook, name: str, settings: str = EVERYTHING, account: str = ACCOUNT) -> str:
    """Returns a `[[webhook]]` table whose messages arrive at the path `/NAME`."""
    return f'[[webhook]]\ntopic = "{topic(account, name)}"\nurl = "{webhook.url}/{name}"\n{settings}\n'


def accepted(webhook: Webhook, path: str = "operators", containing: str = "", **members: object) -> list[Json]:
    """Returns the accepted messages that have this text and these members."""
    messages = (post.message for post in list(webhook.posts) if (post.path, post.status) == (f"/{path}", 200))
    return [one for one in messages if members.items() <= one.items() and containing in json.dumps(one)]


def wait_for(webhook: Webhook, path: str = "operators", containing: str = "", **members: object) -> Json:
    """Waits for such a message, and returns the first."""
    try:
        eventually(lambda: accepted(webhook, path, containing, **members))
    except AssertionError:
        raise AssertionError(f"no {containing!r} {members} among {accepted(webhook, path)}") from None
    return accepted(webhook, path, containing, **members)[0]

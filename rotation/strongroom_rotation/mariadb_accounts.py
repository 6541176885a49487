"""Gives a MariaDB account the privileges, roles and limits of another."""

import re
from typing import NamedTuple

from pymysql.cursors import Cursor

from .errors import RotationError

# A line of SHOW GRANTS. Identifiers are consumed whole, so no name can pass for a keyword.
IDENTIFIER = "`(?:[^`]|``)*+`"
STRING = "'(?:[^']|'')*+'"
GRANT = re.compile(
    rf"(?P<head>(?:{IDENTIFIER}|{STRING}|[^`'])+? (?:TO|FOR) )(?:{IDENTIFIER})@(?:{IDENTIFIER})(?P<tail>.*)", re.DOTALL
)
OPTIONS = ("", " WITH GRANT OPTION", " WITH ADMIN OPTION")
SETTINGS = """
    SELECT ssl_type, Grant_priv, max_questions, max_updates, max_connections, max_user_connections, max_statement_time
    FROM mysql.user WHERE User = %s AND Host = %s
"""


class Account(NamedTuple):
    user: str
    host: str


class Grant(NamedTuple):
    """The text of a statement before and after the account."""

    head: str
    tail: str


def quote_account(account: Account) -> str:
    return "@".join(map(quote, account))


def find_account(cursor: Cursor, user: str) -> tuple[Account, str]:
    """Returns the user's only account and its authentication plugin."""
    cursor.execute("SELECT Host, plugin FROM mysql.user WHERE User = %s AND is_role = 'N'", [user])
    accounts = cursor.fetchall()
    if len(accounts) != 1:
        raise RotationError(f"the original user must have exactly one account (user@host), but has {len(accounts)}")
    [(host, plugin)] = accounts
    return Account(user, host), plugin


def claim_clone(cursor: Cursor, original: str, clone: str) -> None:
    """Refuses a user that merely has the clone's name, because either user's secret can obtain the other's login.

    An empty role marks the pair. It is created before the clone, so an interruption cannot leave the clone unmarked.
    """
    marker = f"clone:{original}"
    if cursor.execute("SELECT 1 FROM mysql.user WHERE User = %s AND is_role = 'Y'", [marker]):
        return
    if cursor.execute("SELECT 1 FROM mysql.user WHERE User = %s", [clone]):
        raise RotationError("a user has the clone's name but was not created by rotation; rename it")
    cursor.execute(f"CREATE ROLE {quote(marker)}")


def copy_account(cursor: Cursor, source: Account, target: Account) -> None:
    copy_settings(cursor, source, target)
    wanted = grants_of(cursor, source)
    # Clients may still be connected as the target, so its privileges are replaced only if they differ.
    if set(wanted) == set(grants_of(cursor, target)):
        return
    revoke_all(cursor, target)
    for grant in wanted:
        cursor.execute(grant.head + quote_account(target) + grant.tail)


def copy_settings(cursor: Cursor, source: Account, target: Account) -> None:
    cursor.execute(SETTINGS, source)
    tls, _, queries, updates, connections, sessions, seconds = cursor.fetchone()
    if tls not in ("", "ANY"):
        raise RotationError("the only TLS requirement that can be copied to the clone is REQUIRE SSL")
    cursor.execute(
        f"ALTER USER {quote_account(target)} REQUIRE {'SSL' if tls else 'NONE'} WITH MAX_QUERIES_PER_HOUR {queries:d} "
        f"MAX_UPDATES_PER_HOUR {updates:d} MAX_CONNECTIONS_PER_HOUR {connections:d} "
        f"MAX_USER_CONNECTIONS {sessions:d} MAX_STATEMENT_TIME {seconds:f}"
    )


def grants_of(cursor: Cursor, account: Account) -> list[Grant]:
    cursor.execute(SETTINGS, account)
    global_option = " WITH GRANT OPTION" if cursor.fetchone()[1] == "Y" else ""
    cursor.execute(f"SHOW GRANTS FOR {quote_account(account)}")
    grants = []
    for (line,) in cursor.fetchall():
        match = GRANT.fullmatch(line)
        # The line for *.* continues with the password hash and the settings.
        is_global = match is not None and match["head"].endswith(" ON *.* TO ")
        if match is None or not (is_global or match["tail"] in OPTIONS):
            raise RotationError("SHOW GRANTS returned a statement that cannot be copied to the clone")
        grants.append(Grant(match["head"], global_option if is_global else match["tail"]))
    return [grant for grant in grants if not is_revoked_default_role(grant, grants)]


def is_revoked_default_role(grant: Grant, grants: list[Grant]) -> bool:
    """A revoked role remains the account's default, but cannot become that of another account."""
    role = re.fullmatch("SET DEFAULT ROLE (.*) FOR ", grant.head, re.DOTALL)
    return role is not None and all(other.head != f"GRANT {role[1]} TO " for other in grants)


def revoke_all(cursor: Cursor, account: Account) -> None:
    """Revokes all privileges and roles."""
    cursor.execute(f"SET DEFAULT ROLE NONE FOR {quote_account(account)}")
    cursor.execute(f"REVOKE ALL PRIVILEGES, GRANT OPTION FROM {quote_account(account)}")


def quote(identifier: str) -> str:
    return "`" + identifier.replace("`", "``") + "`"

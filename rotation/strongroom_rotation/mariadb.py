"""Rotation functions for MariaDB."""

import contextlib
import hashlib
import ssl
from collections.abc import Iterator
from typing import Any

import pymysql
from pymysql.constants import CLIENT
from pymysql.cursors import Cursor

from .errors import RotationError
from .login import CONNECT_SECONDS_MAX, Engine, Login, trusted_certificates
from .mariadb_accounts import Account, claim_clone, copy_account, find_account, quote, quote_account
from .steps import AlternatingUsers, Database, LoginError, SingleUser

ENGINE = Engine(names=("mariadb", "mysql"), default_port=3306, username_bytes_max=128)
# Its message quotes the statement.
ER_PARSE_ERROR = 1064
# A password validation plugin, or an authentication plugin with another hash format, needs the password itself.
ER_OPTION_PREVENTS_STATEMENT = 1290
ER_PASSWD_LENGTH = 1372
ER_MUST_CHANGE_PASSWORD = 1820


class TlsConnection(pymysql.Connection):
    """Fails if the server does not offer TLS. PyMySQL 1.0 would continue without it."""

    def _request_authentication(self) -> None:
        if not self.server_capabilities & CLIENT.SSL:
            raise LoginError('the server does not offer TLS: enable it, or set "ssl" to false')
        super()._request_authentication()


def single_user(event: dict[str, Any], _context: object) -> None:
    SingleUser(MARIADB, event).run_step()


def alternating_users(event: dict[str, Any], _context: object) -> None:
    AlternatingUsers(MARIADB, event).run_step()


def check_login(login: Login) -> None:
    with session(login) as cursor:
        cursor.execute("SELECT 1")


def check_own_password(login: Login) -> None:
    with session(login, may_be_expired=True):
        pass


def set_own_password(login: Login, password: str) -> None:
    with session(login, may_be_expired=True) as cursor:
        execute_with_password(cursor, "SET PASSWORD =", password)


def set_alternate(administrator: Login, original: str, clone: str, pending: Login) -> None:
    with session(administrator) as cursor:
        source, plugin = find_account(cursor, original)
        claim_clone(cursor, original, clone)
        target = Account(pending.username, source.host)
        if pending.username == clone:
            create = f"CREATE USER IF NOT EXISTS {quote_account(target)} IDENTIFIED VIA {quote(plugin)} USING"
            execute_with_password(cursor, create, pending.password)
            copy_account(cursor, source, target)
        execute_with_password(cursor, f"SET PASSWORD FOR {quote_account(target)} =", pending.password)


def execute_with_password(cursor: Cursor, statement: str, password: str) -> None:
    """Appends only the password's hash where possible, which keeps the password out of the general query log."""
    digest = hashlib.sha1(hashlib.sha1(password.encode()).digest()).hexdigest().upper()
    try:
        cursor.execute(f"{statement} '*{digest}'")
    except pymysql.MySQLError as error:
        if error.args[0] not in (ER_OPTION_PREVENTS_STATEMENT, ER_PASSWD_LENGTH):
            raise
        cursor.execute(f"{statement} PASSWORD({cursor.mogrify('%s', [password])})")


@contextlib.contextmanager
def session(login: Login, may_be_expired: bool = False) -> Iterator[Cursor]:
    try:
        connection = connect(login)
    except pymysql.MySQLError as error:
        raise LoginError(f"cannot log in to MariaDB: {error}") from None
    try:
        with connection, connection.cursor() as cursor:
            require_mariadb(cursor)
            # Fixes the syntax of statements and of SHOW GRANTS, whatever the server's defaults are.
            cursor.execute("SET SESSION sql_mode = 'NO_AUTO_CREATE_USER', sql_quote_show_create = 1")
            try:
                require_user(cursor, login.username)
            except pymysql.MySQLError as error:
                # Such a session can only set its password. The next step, testSecret, checks the user.
                if not (may_be_expired and error.args[0] == ER_MUST_CHANGE_PASSWORD):
                    raise
            yield cursor
    except pymysql.MySQLError as error:
        reason = "a syntax error" if error.args[0] == ER_PARSE_ERROR else error
        raise RotationError(f"MariaDB returned {reason}") from None


def require_mariadb(cursor: Cursor) -> None:
    """MySQL would take the hash in SET PASSWORD for the password itself, and lock the user out."""
    # A session with an expired password cannot query, and a proxy has its own version in the handshake.
    if "MariaDB" in cursor.connection.get_server_info():
        return
    cursor.execute("SELECT VERSION()")
    [version] = cursor.fetchone()
    if "MariaDB" not in version:
        raise RotationError(f"the server's version is {version}, which is not MariaDB: add a function for MySQL")


def require_user(cursor: Cursor, username: str) -> None:
    """An anonymous account accepts any name, so its password would pass for that of the named user."""
    cursor.execute("SELECT CURRENT_USER()")
    if cursor.fetchone()[0].rpartition("@")[0] != username:
        raise LoginError("MariaDB accepted the login as another user: drop its anonymous accounts")


def connect(login: Login) -> pymysql.Connection:
    settings = {
        "host": login.host,
        "port": login.port,
        "user": login.username,
        # PyMySQL would encode a string as Latin-1.
        "password": login.password.encode(),
        "database": login.dbname,
        "charset": "utf8mb4",
        "autocommit": True,
        "connect_timeout": CONNECT_SECONDS_MAX,
    }
    if login.uses_tls:
        return TlsConnection(ssl=ssl.create_default_context(cafile=trusted_certificates()), **settings)
    return pymysql.Connection(ssl_disabled=True, **settings)


MARIADB = Database(ENGINE, check_login, check_own_password, set_own_password, set_alternate)

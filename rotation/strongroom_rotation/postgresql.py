"""Rotation functions for PostgreSQL. Statements contain only SCRAM verifiers, so its log never has a password."""

import contextlib
from collections.abc import Iterator
from typing import Any

import psycopg2
from psycopg2 import sql
from psycopg2.extensions import cursor as Cursor
from psycopg2.extensions import encrypt_password

from .errors import RotationError
from .login import CONNECT_SECONDS_MAX, Engine, Login, trusted_certificates
from .steps import AlternatingUsers, Database, LoginError, SingleUser

ENGINE = Engine(names=("postgres", "postgresql"), default_port=5432, username_bytes_max=63)
# Returns no row if the clone does not exist.
IS_MEMBER = """
    SELECT EXISTS (
        SELECT FROM pg_auth_members JOIN pg_roles original ON original.oid = roleid
        WHERE member = clone.oid AND original.rolname = %s
    )
    FROM pg_roles clone WHERE clone.rolname = %s
"""


def single_user(event: dict[str, Any], _context: object) -> None:
    SingleUser(POSTGRESQL, event).run_step()


def alternating_users(event: dict[str, Any], _context: object) -> None:
    AlternatingUsers(POSTGRESQL, event).run_step()


def check_login(login: Login) -> None:
    with transaction(login) as cursor:
        cursor.execute("SELECT 1")


def set_own_password(login: Login, password: str) -> None:
    with transaction(login) as cursor:
        # The user may have a default role, or be read-only by default.
        cursor.execute("SET TRANSACTION READ WRITE; SET LOCAL ROLE NONE")
        set_password(cursor, login.username, password)


def set_alternate(administrator: Login, original: str, clone: str, pending: Login) -> None:
    with transaction(administrator) as cursor:
        # The owner of the database could otherwise substitute operators that would run as the administrator.
        cursor.execute("SET LOCAL search_path = pg_catalog, pg_temp")
        cursor.execute(IS_MEMBER, [original, clone])
        membership = cursor.fetchone()
        if membership is None:
            create_clone(cursor, original, clone)
        elif not membership[0]:
            raise RotationError("a role has the clone's name but is not a member of the original role; rename it")
        set_password(cursor, pending.username, pending.password)


def create_clone(cursor: Cursor, original: str, clone: str) -> None:
    names = {"original": sql.Identifier(original), "clone": sql.Identifier(clone)}
    cursor.execute(sql.SQL("CREATE ROLE {clone} LOGIN IN ROLE {original}").format(**names))
    # The clone's sessions act as the original, which therefore owns every object that they create.
    cursor.execute(sql.SQL("ALTER ROLE {clone} SET role = {original}").format(**names))


def set_password(cursor: Cursor, username: str, password: str) -> None:
    verifier = encrypt_password(password, username, cursor, "scram-sha-256")
    cursor.execute(sql.SQL("ALTER ROLE {} PASSWORD {}").format(sql.Identifier(username), sql.Literal(verifier)))


@contextlib.contextmanager
def transaction(login: Login) -> Iterator[Cursor]:
    tls = (
        {"sslmode": "verify-full", "sslrootcert": trusted_certificates()} if login.uses_tls else {"sslmode": "disable"}
    )
    try:
        connection = psycopg2.connect(
            host=login.host,
            port=login.port,
            user=login.username,
            password=login.password,
            dbname=login.dbname or "postgres",
            client_encoding="UTF8",
            connect_timeout=CONNECT_SECONDS_MAX,
            application_name="strongroom-rotation",
            **tls,
        )
    except psycopg2.OperationalError as error:
        raise LoginError(f"cannot log in to PostgreSQL: {str(error).strip()}") from None
    try:
        with contextlib.closing(connection), connection, connection.cursor() as cursor:
            # Otherwise a secret could name any user, and take it over with a wrong password.
            if not connection.info.used_password:
                raise LoginError("PostgreSQL did not ask for the password: require scram-sha-256 in pg_hba.conf")
            yield cursor
    except psycopg2.Error as error:
        raise RotationError(f"PostgreSQL returned {error.pgcode}: {error.diag.message_primary}") from None


POSTGRESQL = Database(ENGINE, check_login, check_login, set_own_password, set_alternate)

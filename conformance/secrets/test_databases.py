"""The shipped runner and functions rotate the passwords of real PostgreSQL and MariaDB servers."""

import concurrent.futures
import contextlib
import json
import re
import threading
from collections.abc import Iterator

import pytest
from databases import ADMINISTRATOR_PASSWORD, Database, Secret
from deployment import eventually
from rotation_runner import STEPS, Event, Response
from rotation_site import ALTERNATING, FIRST_PASSWORD, METHODS, ORDERS, SINGLE, Site, running
from secret_clients import await_rotation, labels, token


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, postgresql: Database, mariadb: Database) -> Iterator[Site]:
    with running(tmp_path_factory.mktemp("s"), postgresql, mariadb) as site:
        yield site


@contextlib.contextmanager
def connecting(site: Site, database: Database, arn: str, stages: list[str]) -> Iterator[set[str]]:
    """Connects continually with one of the versions in `stages`, and collects the passwords that worked."""
    ended, used = threading.Event(), set()

    def connect() -> None:
        for stage in stages:
            with contextlib.suppress(database.error, site.server.secrets.exceptions.ResourceNotFoundException):
                secret = site.read(arn, stage)
                assert database.query(secret, ORDERS) == [(1,)]
                used.add(secret["password"])
                return
        raise AssertionError(f"no login with {stages}")

    def run() -> None:
        while not ended.wait(0.02):
            connect()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        client = pool.submit(run)
        try:
            eventually(lambda: used)
            yield used
        finally:
            ended.set()
            client.result()


@pytest.mark.long
def test_a_single_user_rotates_while_clients_connect(site: Site, database: Database) -> None:
    arn = site.enroll(database, note="kept")
    first = site.read(arn)
    # The label may move between a client's first two attempts.
    stages = ["AWSCURRENT", "AWSPENDING", "AWSCURRENT"]
    with contextlib.closing(database.connect(first)) as session, connecting(site, database, arn, stages) as used:
        second = site.rotate(database, SINGLE, arn)
        eventually(lambda: second["password"] in used)
        session.cursor().execute(ORDERS)
    assert second == {**first, "password": second["password"]}
    assert not database.accepts(first)


@pytest.mark.long
def test_alternating_users_rotate_without_a_failed_login(site: Site, database: Database) -> None:
    arn = site.enroll(database)
    secrets = [site.read(arn)]
    with connecting(site, database, arn, ["AWSCURRENT"]) as used:
        for _ in range(3):
            secrets.append(site.rotate(database, ALTERNATING, arn))
            eventually(lambda: secrets[-1]["password"] in used)
    original = secrets[0]["username"]
    assert [secret["username"] for secret in secrets] == [original, f"{original}_clone"] * 2
    assert [database.accepts(secret) for secret in secrets] == [False, False, True, True]


@pytest.mark.parametrize("victim", ["server", pytest.param("runner", marks=pytest.mark.long)])
@pytest.mark.parametrize(
    "step", [pytest.param(step, marks=() if step == "setSecret" else pytest.mark.long) for step in STEPS]
)
def test_a_kill_at_each_step_leaves_a_usable_secret(
    site: Site, postgresql: Database, mariadb: Database, step: str, victim: str
) -> None:
    """The step takes effect, but its response is lost in the kill."""
    cases = {site.enroll(database): (database, method) for database in [postgresql, mariadb] for method in METHODS}
    reached, killed = set(), threading.Event()

    def run(name: str, event: Event) -> Response | None:
        response = site.runner.invoke(name, event)
        if event["Step"] != step or killed.is_set():
            return response
        reached.add(event["SecretId"])
        killed.wait()
        return None

    site.relay.behaviours |= dict.fromkeys(cases, run)
    first = {arn: site.read(arn) for arn in cases}
    versions = {arn: site.begin(*case, arn) for arn, case in cases.items()}
    eventually(lambda: len(reached) == len(cases))
    (site.server if victim == "server" else site.runner).kill()
    (site.server.open if victim == "server" else site.runner.start)()
    try:
        for arn, (database, method) in cases.items():
            is_changing = method == SINGLE and step in ("setSecret", "testSecret")
            assert database.query(site.read(arn, "AWSPENDING" if is_changing else "AWSCURRENT"), ORDERS) == [(1,)]
    finally:
        killed.set()
    for arn, (database, method) in cases.items():
        await_rotation(site.server.secrets, arn, versions[arn])
        assert database.query(site.read(arn), ORDERS) == [(1,)]
        assert site.read(arn, "AWSPREVIOUS") == first[arn]
        assert database.accepts(first[arn]) == (method == ALTERNATING)


@pytest.mark.parametrize("method", METHODS)
def test_names_and_passwords_stay_data_and_out_of_logs(site: Site, database: Database, method: str) -> None:
    arn = site.enroll(database, f"é'\"`\\%s TO `x`@`%`;--{method}", ssl=True)
    rotated = site.rotate(database, method, arn)
    assert database.query(rotated, ORDERS) == [(1,)]
    logs = site.runner.log() + site.server.log()
    assert "setSecret" in logs
    assert "PASSWORD" in database.log()
    # Quoting would alter the password, so compare what no quoting changes.
    letters = str.maketrans("", "", "'\\\"")
    assert rotated["password"].translate(letters) not in (logs + database.log()).translate(letters)
    assert FIRST_PASSWORD not in logs
    assert ADMINISTRATOR_PASSWORD not in logs


@pytest.mark.parametrize("method", METHODS)
def test_a_wrong_password_changes_no_user(site: Site, database: Database, method: str) -> None:
    arn = site.enroll(database, password="not-the-password")
    assert "cannot log in" in site.failure(database, method, arn)
    assert database.accepts({**site.read(arn), "password": FIRST_PASSWORD})
    assert "not-the-password" not in site.runner.log()


@pytest.mark.parametrize(
    ("method", "wrong", "right"),
    [
        (SINGLE, {"dbname": "absent"}, {"dbname": "shop"}),
        (SINGLE, {"host": "localhost", "ssl": True}, {"ssl": False}),
        (ALTERNATING, {"host": "localhost", "ssl": True}, {"host": "127.0.0.1"}),
    ],
    ids=str,
)
@pytest.mark.long
def test_a_rotation_finishes_with_the_corrected_fields(
    site: Site, database: Database, method: str, wrong: Secret, right: Secret
) -> None:
    arn = site.enroll(database, None, **wrong)
    assert "cannot log in" in site.failure(database, method, arn)
    site.change(arn, **right)
    rotated = site.rotate(database, method, arn)
    assert rotated.items() >= right.items()
    assert rotated["password"] != FIRST_PASSWORD
    assert database.query(rotated, ORDERS) == [(1,)]


@pytest.mark.parametrize("step", ["setSecret", "testSecret"])
@pytest.mark.long
def test_a_change_during_a_rotation_is_kept_with_the_valid_password(site: Site, database: Database, step: str) -> None:
    arn = site.enroll(database)
    site.failure(database, SINGLE, arn, unreachable_at=step)
    site.change(arn, ssl=True)
    site.begin(database, SINGLE, arn)
    eventually(lambda: "AWSPENDING" not in labels(site.server.secrets, arn))
    assert site.read(arn)["ssl"] is True
    assert (site.read(arn)["password"] == FIRST_PASSWORD) == (step == "setSecret")
    assert database.accepts(site.read(arn))


@pytest.mark.parametrize("step", [pytest.param("testSecret", marks=pytest.mark.long), "finishSecret"])
def test_a_rotation_does_not_undo_a_reset_of_the_password(site: Site, database: Database, step: str) -> None:
    arn = site.enroll(database)
    site.failure(database, SINGLE, arn, unreachable_at=step)
    revoked = site.read(arn, "AWSPENDING")
    clause = "IDENTIFIED BY" if database.name == "mariadb" else "PASSWORD"
    database.administer(f"ALTER USER {database.quote(revoked['username'])} {clause} 'emergency'")
    site.change(arn, password="emergency")
    site.begin(database, SINGLE, arn)
    eventually(lambda: "AWSPENDING" not in labels(site.server.secrets, arn))
    assert site.read(arn)["password"] == "emergency"
    assert database.accepts(site.read(arn)) and not database.accepts(revoked)


@pytest.mark.parametrize(("dbname", "is_valid"), [("postgres", True), ("absent", False)])
@pytest.mark.long
def test_a_pending_version_written_by_hand_is_used_if_its_fields_work(
    site: Site, postgresql: Database, dbname: str, is_valid: bool
) -> None:
    arn = site.enroll(postgresql)
    site.failure(postgresql, SINGLE, arn, unreachable_at="createSecret")
    chosen = {**site.read(arn), "dbname": dbname, "password": "chosen"}
    site.server.secrets.put_secret_value(SecretId=arn, SecretString=json.dumps(chosen), VersionStages=["AWSPENDING"])
    if is_valid:
        assert site.rotate(postgresql, SINGLE, arn) == chosen
    else:
        assert "cannot log in" in site.failure(postgresql, SINGLE, arn)
    assert postgresql.accepts(site.read(arn))


@pytest.mark.parametrize(("method", "rotations"), [(SINGLE, 1), (ALTERNATING, 2)])
@pytest.mark.long
def test_a_rotation_finishes_after_awscurrent_was_moved_back(
    site: Site, database: Database, method: str, rotations: int
) -> None:
    arn = site.enroll(database)
    first = labels(site.server.secrets, arn)["AWSCURRENT"]
    for _ in range(rotations):
        site.rotate(database, method, arn)
    site.move_current(arn, first)
    assert not database.accepts(site.read(arn))
    assert database.query(site.rotate(database, method, arn), ORDERS) == [(1,)]


def test_a_stored_password_is_not_sent_to_another_address(site: Site, postgresql: Database) -> None:
    arn = site.enroll(postgresql)
    site.change(arn, host="localhost", password="not-the-password")
    assert "cannot log in" in site.failure(postgresql, SINGLE, arn)


def test_the_server_must_be_mariadb_whatever_the_engine_says(site: Site, mariadb: Database) -> None:
    arns = {method: site.enroll(mariadb, engine="mysql") for method in METHODS}
    with mariadb.restarted("--version=5.7.44"):
        for method, arn in arns.items():
            assert "5.7.44, which is not MariaDB" in site.failure(mariadb, method, arn)
            assert mariadb.accepts(site.read(arn))
    assert mariadb.accepts(site.rotate(mariadb, SINGLE, arns[SINGLE]))


@pytest.mark.parametrize("method", METHODS)
def test_postgresql_must_check_the_password(site: Site, postgresql: Database, method: str) -> None:
    arn = site.enroll(postgresql, password="not-the-password")
    rules = postgresql.folder / "trust.conf"
    rules.write_text("host all all 127.0.0.1/32 trust\n")
    rules.chmod(0o644)
    with postgresql.restarted(f"--hba_file={rules}"):
        assert "did not ask for the password" in site.failure(postgresql, method, arn)
    assert postgresql.accepts({**site.read(arn), "password": FIRST_PASSWORD})


@pytest.mark.parametrize("method", METHODS)
def test_an_anonymous_mariadb_account_proves_no_name(site: Site, mariadb: Database, method: str) -> None:
    arn = site.enroll(mariadb, password="anonymous", dbname="information_schema")
    # The anonymous account also hides the administrator's, so its session is opened first.
    with contextlib.closing(mariadb.connect(mariadb.administrator())) as session:
        session.cursor().execute("CREATE USER ''@'127.0.0.1' IDENTIFIED BY 'anonymous'")
        try:
            assert "as another user" in site.failure(mariadb, method, arn)
        finally:
            session.cursor().execute("DROP USER ''@'127.0.0.1'")


@pytest.mark.long
def test_an_expired_mariadb_password_rotates(site: Site, mariadb: Database) -> None:
    username = token()
    arn = site.enroll(mariadb, username)
    mariadb.administer(f"ALTER USER {mariadb.quote(username)} PASSWORD EXPIRE")
    assert mariadb.query(site.rotate(mariadb, SINGLE, arn), ORDERS) == [(1,)]


def test_the_runner_connects_only_to_listed_hosts(site: Site, postgresql: Database) -> None:
    # The resolver takes this spelling for loopback, but the runner does not.
    arn = site.enroll(postgresql, host="127.1", ssl=False)
    assert "DATABASE_HOSTS" in site.failure(postgresql, SINGLE, arn)
    site.runner.environment["DATABASE_HOSTS"] = "db.example.com, 127.1"
    site.runner.kill()
    site.runner.start()
    assert site.rotate(postgresql, SINGLE, arn)["password"] != FIRST_PASSWORD


def test_the_certificate_is_verified(site: Site, database: Database) -> None:
    assert "certificate" in site.failure(database, SINGLE, site.enroll(database, host="localhost", ssl=True))


def test_tls_has_no_fallback(site: Site, database: Database) -> None:
    arn = site.enroll(database, ssl=True)
    with database.restarted("--ssl=0"):
        assert re.search("does not (support SSL|offer TLS)", site.failure(database, SINGLE, arn))


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"engine": "oracle"}, '"engine" must be'),
        ({"host": "127.0.0.1,127.0.0.1"}, '"host" must be'),
        ({"port": True}, '"port" must be'),
        ({"ssl": "perhaps"}, '"ssl" must be'),
        ({"password": ""}, '"password" must be'),
        ({"username": "u" * 60}, "at most 63 bytes"),
        ({"masterarn": None}, '"masterarn" must be'),
    ],
    ids=str,
)
@pytest.mark.long
def test_an_invalid_secret_is_explained(site: Site, postgresql: Database, fields: Secret, message: str) -> None:
    secret = postgresql.create_user(token(), FIRST_PASSWORD)
    assert message in site.failure(postgresql, ALTERNATING, site.store({**secret, **fields}))


def test_the_administrator_is_used_only_on_its_own_server(site: Site, postgresql: Database, mariadb: Database) -> None:
    arn = site.enroll(postgresql, masterarn=site.store({**postgresql.administrator(), "port": mariadb.port}))
    assert "must have the same host and port" in site.failure(postgresql, ALTERNATING, arn)


def test_a_pending_version_cannot_name_another_user(site: Site, database: Database) -> None:
    arn, other = site.enroll(database), database.create_user(token(), "untouched")
    forged = json.dumps({**other, "password": "forged"})

    def run(name: str, event: Event) -> Response:
        version = {"ClientRequestToken": event["ClientRequestToken"], "VersionStages": ["AWSPENDING"]}
        site.server.secrets.put_secret_value(SecretId=arn, SecretString=forged, **version)
        responses.append(site.runner.invoke(name, event))
        return responses[-1]

    responses: list[Response] = []
    site.relay.behaviours[arn] = run
    site.begin(database, ALTERNATING, arn)
    eventually(lambda: len(responses) > 1)
    site.server.secrets.cancel_rotate_secret(SecretId=arn)
    assert b"does not name the server and user" in responses[1].body
    assert database.accepts(other)


@pytest.mark.long
def test_postgresql_needs_no_superuser_and_the_original_owns_new_tables(site: Site, postgresql: Database) -> None:
    administrator = postgresql.create_user("creator", "creator")
    arn = site.enroll(postgresql, "owner", masterarn=site.store(administrator))
    postgresql.administer("GRANT CREATE ON SCHEMA public TO owner", "ALTER ROLE creator CREATEROLE")
    postgresql.administer("GRANT owner TO creator WITH ADMIN OPTION")
    clone = site.rotate(postgresql, ALTERNATING, arn)
    owner = "SELECT tableowner FROM pg_tables WHERE tablename = 'notes'"
    assert postgresql.query(clone, "CREATE TABLE notes ()", owner) == [("owner",)]
    assert postgresql.accepts(site.rotate(postgresql, SINGLE, arn))


@pytest.mark.parametrize(("own", "other"), [("", "_clone"), ("_clone", "")])
def test_a_similar_name_gives_no_access_to_another_user(site: Site, database: Database, own: str, other: str) -> None:
    name = token()
    unrelated = database.create_user(name + other, "untouched")
    assert "has the clone's name" in site.failure(database, ALTERNATING, site.enroll(database, name + own))
    assert database.accepts(unrelated)


def test_the_mariadb_clone_follows_grants_and_revocations(site: Site, mariadb: Database) -> None:
    def grants(user: str) -> set[str]:
        """The user's grants, without its name and password hash."""
        return {re.sub(rf"`{user}`@|'\*\w+'", "", line) for (line,) in mariadb.administer(f"SHOW GRANTS FOR {user}")}

    arn = site.enroll(mariadb, "shop", masterarn=site.store(mariadb.create_user("creator", "creator")))
    mariadb.administer(
        "CREATE ROLE reader",
        "GRANT CREATE USER ON *.* TO creator WITH GRANT OPTION",
        "GRANT SELECT, UPDATE ON mysql.* TO creator",
        "GRANT ALL ON shop.* TO creator",
        "GRANT reader TO creator WITH ADMIN OPTION",
        "GRANT reader TO shop",
        "SET DEFAULT ROLE reader FOR shop",
        "GRANT UPDATE (id) ON orders TO shop WITH GRANT OPTION",
        "ALTER USER shop WITH MAX_USER_CONNECTIONS 9",
    )
    site.rotate(mariadb, ALTERNATING, arn)
    assert grants("shop_clone") == grants("shop")
    mariadb.administer(
        "REVOKE reader FROM shop", "REVOKE UPDATE (id) ON orders FROM shop", "GRANT DELETE ON shop.* TO shop"
    )
    mariadb.administer("SET DEFAULT ROLE NONE FOR shop")
    for _ in range(2):
        site.rotate(mariadb, ALTERNATING, arn)
    assert grants("shop_clone") == grants("shop")


@pytest.mark.long
def test_a_password_that_the_policy_rejects_can_be_discarded(site: Site, mariadb: Database) -> None:
    arn = site.enroll(mariadb)
    # The runner's passwords have 32 characters.
    with mariadb.restarted("--plugin-load-add=simple_password_check", "--simple-password-check-minimal-length=33"):
        assert "policy requirements" in site.failure(mariadb, SINGLE, arn)
    assert mariadb.accepts(site.read(arn))
    rejected, pending = site.read(arn, "AWSPENDING"), labels(site.server.secrets, arn)["AWSPENDING"]
    site.server.secrets.update_secret_version_stage(
        SecretId=arn, VersionStage="AWSPENDING", RemoveFromVersionId=pending
    )
    assert site.rotate(mariadb, SINGLE, arn) != rejected
    assert mariadb.accepts(site.read(arn))


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.long
def test_mariadb_with_password_validation(site: Site, mariadb: Database, method: str) -> None:
    arn = site.enroll(mariadb)
    rules = [f"--simple-password-check-{rule}=0" for rule in ["digits", "letters-same-case", "other-characters"]]
    with mariadb.restarted("--plugin-load-add=simple_password_check", *rules):
        assert mariadb.query(site.rotate(mariadb, method, arn), ORDERS) == [(1,)]

"""Debian's PostgreSQL and MariaDB servers, each with its own folder and loopback port."""

import abc
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any, ClassVar

import psycopg2
import pymysql
from deployment import eventually
from pages import free_ports

ADMINISTRATOR = "admin"
ADMINISTRATOR_PASSWORD = "Administrator-password-1"
# Neither server runs as root.
UNPRIVILEGED: dict[str, Any] = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
Secret = dict[str, Any]
Rows = list[tuple[Any, ...]]


class Database(abc.ABC):
    """A server with the database `shop`, which has the table `orders`. It logs every statement."""

    name: ClassVar[str]
    engine: ClassVar[str]
    error: ClassVar[type[Exception]]
    stop_signal: ClassVar[signal.Signals]

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.certificate = folder / "server.pem"
        [self.port] = free_ports(1)
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout server.key"
        self.run(*command.split(), "-out", "server.pem", "-subj", "/CN=db", "-addext", "subjectAltName=IP:127.0.0.1")

    @abc.abstractmethod
    def initialize(self) -> None: ...

    @abc.abstractmethod
    def command(self) -> list[str]: ...

    @abc.abstractmethod
    def connect(self, secret: Secret) -> Any: ...  # noqa: ANN401 (a connection of either driver)

    @abc.abstractmethod
    def quote(self, name: str) -> str: ...

    @abc.abstractmethod
    def create_user(self, username: str, password: str) -> Secret:
        """Creates a user that can read `orders`."""

    @classmethod
    @contextlib.contextmanager
    def running(cls) -> Iterator["Database"]:
        # The server's user cannot enter pytest's folders.
        with tempfile.TemporaryDirectory() as folder:
            if UNPRIVILEGED:
                os.chown(folder, UNPRIVILEGED["user"], UNPRIVILEGED["group"])
            database = cls(pathlib.Path(folder))
            database.initialize()
            try:
                database.start()
                database.administer("CREATE DATABASE shop", dbname=None)
                database.administer("CREATE TABLE orders (id int)", "INSERT INTO orders VALUES (1)")
                yield database
            finally:
                database.stop()

    def run(self, *command: str) -> None:
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False, **UNPRIVILEGED)
        assert done.returncode == 0, done.stdout + done.stderr

    def start(self, *options: str) -> None:
        with (self.folder / "log").open("a") as log:
            command = [*self.command(), *options]
            self.process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log, **UNPRIVILEGED)

        def is_ready() -> bool:
            assert self.process.poll() is None, self.log()
            return self.accepts({**self.administrator(), "dbname": None})

        eventually(is_ready)

    def stop(self) -> None:
        self.process.send_signal(self.stop_signal)
        self.process.wait()

    @contextlib.contextmanager
    def restarted(self, *options: str) -> Iterator[None]:
        """Runs the server with more options until the block ends."""
        self.stop()
        try:
            self.start(*options)
            yield
        finally:
            self.stop()
            self.start()

    def log(self) -> str:
        return "".join(path.read_text(errors="replace") for path in self.folder.glob("*log"))

    def secret(self, username: str, password: str) -> Secret:
        server = {"engine": self.engine, "host": "127.0.0.1", "port": self.port, "dbname": "shop"}
        return {**server, "username": username, "password": password}

    def administrator(self) -> Secret:
        return self.secret(ADMINISTRATOR, ADMINISTRATOR_PASSWORD)

    def administer(self, *statements: str, dbname: str | None = "shop") -> Rows:
        return self.query({**self.administrator(), "dbname": dbname}, *statements)

    def query(self, secret: Secret, *statements: str) -> Rows:
        """Runs the statements on a new connection, and returns the rows of the last."""
        with contextlib.closing(self.connect(secret)) as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall()) if cursor.description else []

    def accepts(self, secret: Secret) -> bool:
        try:
            self.connect(secret).close()
        except self.error:
            return False
        return True


class PostgreSql(Database):
    name = "postgresql"
    engine = "postgres"
    error = psycopg2.Error
    stop_signal = signal.SIGINT

    def program(self, name: str) -> str:
        # Debian keeps the server's programs out of the search path.
        versions = sorted(pathlib.Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))
        return str(versions[-1]) if versions else name

    def initialize(self) -> None:
        (self.folder / "password").write_text(ADMINISTRATOR_PASSWORD)
        options = f"--username {ADMINISTRATOR} --pwfile password --auth scram-sha-256 --encoding UTF8 --no-locale"
        self.run(self.program("initdb"), "--no-sync", *options.split(), "data")

    def command(self) -> list[str]:
        settings = f"""port={self.port} listen_addresses=127.0.0.1 unix_socket_directories= fsync=off log_statement=all
            shared_buffers=16MB ssl=on ssl_cert_file=../server.pem ssl_key_file=../server.key"""
        return [self.program("postgres"), "-D", "data", *(f"--{setting}" for setting in settings.split())]

    def connect(self, secret: Secret) -> Any:  # noqa: ANN401
        connection = psycopg2.connect(
            host=secret["host"],
            port=secret["port"],
            user=secret["username"],
            password=secret["password"],
            dbname=secret["dbname"] or "postgres",
            sslmode="disable",
        )
        connection.autocommit = True
        return connection

    def quote(self, name: str) -> str:
        return '"' + name.replace('"', '""') + '"'

    def create_user(self, username: str, password: str) -> Secret:
        user = self.quote(username)
        self.administer(f"CREATE ROLE {user} LOGIN PASSWORD '{password}'", f"GRANT SELECT ON orders TO {user}")
        return self.secret(username, password)


class MariaDb(Database):
    name = "mariadb"
    engine = "mariadb"
    error = pymysql.MySQLError
    stop_signal = signal.SIGTERM

    def storage(self) -> list[str]:
        sizes = ["--innodb-buffer-pool-size=16M", "--innodb-log-file-size=4M"]
        return ["--no-defaults", f"--datadir={self.folder}/data", f"--tmpdir={self.folder}", *sizes]

    def initialize(self) -> None:
        self.run("mariadb-install-db", *self.storage(), "--skip-test-db", "--skip-name-resolve")
        (self.folder / "init.sql").write_text(
            f"CREATE USER IF NOT EXISTS {ADMINISTRATOR} IDENTIFIED BY '{ADMINISTRATOR_PASSWORD}';\n"
            f"GRANT ALL ON *.* TO {ADMINISTRATOR} WITH GRANT OPTION;\n"
        )

    def command(self) -> list[str]:
        settings = f"""port={self.port} bind-address=127.0.0.1 socket={self.folder}/socket skip-name-resolve
            init-file={self.folder}/init.sql general-log general-log-file={self.folder}/general.log
            ssl-cert={self.certificate} ssl-key={self.folder}/server.key character-set-server=utf8mb4"""
        program = shutil.which("mariadbd") or "/usr/sbin/mariadbd"
        return [program, *self.storage(), *(f"--{setting}" for setting in settings.split())]

    def connect(self, secret: Secret) -> Any:  # noqa: ANN401
        return pymysql.connect(
            host=secret["host"],
            port=secret["port"],
            user=secret["username"],
            password=secret["password"].encode(),
            database=secret["dbname"],
            autocommit=True,
            ssl_disabled=True,
        )

    def quote(self, name: str) -> str:
        return "`" + name.replace("`", "``") + "`"

    def create_user(self, username: str, password: str) -> Secret:
        user = self.quote(username)
        self.administer(f"CREATE USER {user} IDENTIFIED BY '{password}'", f"GRANT SELECT ON orders TO {user}")
        return self.secret(username, password)

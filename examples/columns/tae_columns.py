"""Read and write encrypted columns through the agent. Copy this file into your application.

It needs Python 3.11 and one of these connections, to PostgreSQL or SQLite:

    sqlite3, psycopg2 or psycopg    one that returns rows as tuples
    Django                          django.db.connection, or one of django.db.connections
    SQLAlchemy                      engine.connect(), or session.connection()

VAULT_ADDR and VAULT_TOKEN name the agent. A write takes effect entirely or not at all. It joins
the connection's transaction, and commits only under autocommit. It reads the row's key back, which
takes SELECT on those columns, and raises ValueError if the database has changed it.

On Django's connections, unencrypted values are spelled as Django's fields do. Text stays as it is, and
a time without a time zone is in that of the connection. A row that an earlier version of this module
wrote is still found, and its key keeps the spelling to which its cells are bound.
"""

import json
import os
import sqlite3
import urllib.error
import urllib.request
import warnings
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, nullcontext
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

# Plaintext must not pass through a proxy that the environment names.
_agent = urllib.request.build_opener(urllib.request.ProxyHandler({}))
_PARSERS = {"date": date.fromisoformat, "timestamp": datetime.fromisoformat, "decimal": Decimal, "bytes": b64decode}
_BATCH_SIZE = 1000  # items in one request
_BATCH_BYTES = 1 << 20  # of those items; by default, the agent accepts a body of 8 MiB
_SAMPLE_SIZE = 4  # rows whose tokens are checked
_sampled = set()  # the wrapped index keys for which that was done

# The key types of the databases' types. In PostgreSQL, all others are text.
_SQLITE_TYPES = {"integer": "int", "text": "text", "blob": "bytes"}
_POSTGRES_TYPES = {"smallint": "int", "integer": "int", "bigint": "int", "bytea": "bytes", "uuid": "uuid", "character": "char",
                   "date": "date", "timestamp without time zone": "timestamp", "timestamp with time zone": "timestamp"}
_POSTGRES_READS = {"text": "{}::text", "timestamp": "to_json({}) #>> '{{}}'"}


class AgentError(Exception):
    """The agent refused a request."""


class _StoredKey(NamedTuple):
    """A row's key as other readers see it."""

    values: list
    types: tuple[str, ...]


class Table:
    """A table with encrypted columns. Rows are dictionaries.

    key maps the key's columns, in order, to their types, such as {"id": "int"}. encrypted names
    the encrypted columns, so that the database cannot present them as plain ones. options go into
    each request: write_plaintext, no_verify and index_keyset.
    """

    def __init__(self, connection, name: str, key: dict[str, str], encrypted: list[str], keyset: str = "default", **options):
        self.connection, self.name, self.key, self.encrypted = connection, name, key, encrypted
        self.keyset, self.options = keyset, options
        self.sqlite = self._db.sqlite
        self.mark = self._db.mark

    def insert(self, row: dict) -> None:
        """Add a row, which must include its key."""
        self.insert_many([row])

    def insert_many(self, rows: Iterable[dict]) -> None:
        """Add all rows or none, with one request to the agent for each column and thousand rows or MiB."""
        rows, catalog = [self._spell(row) for row in rows], self._read_catalog()
        encrypted = self._encrypt(catalog, rows)
        with self._db.atomic():
            keys = [self._insert(row, stored, "") for row, stored in zip(rows, encrypted)]
            self._confirm(catalog, rows, keys)

    def update(self, row: dict) -> None:
        """Find a row by its key, and set the other columns given."""
        row = self._spell(row)
        catalog = self._read_catalog()
        [stored] = self._encrypt(catalog, [row])
        with self._db.atomic():
            self._confirm(catalog, [row], [self._update(row, stored)])

    def upsert(self, row: dict, unique: list[str]) -> dict:
        """Add a row, or update the one with the same values in the unique columns. Return its key."""
        row = self._spell(row, unique)
        catalog = self._read_catalog()
        [stored] = self._encrypt(catalog, [row])
        target = [self._compared_column(catalog, name) for name in unique]
        # The cells are bound to the proposed key, so a row with another key must not get them.
        same_key = " AND ".join(f"t.{name} = excluded.{name}" for name in map(self._quote, self.key))
        changes = ", ".join(f"{name} = CASE WHEN {same_key} THEN excluded.{name} ELSE t.{name} END" for name in map(self._quote, stored))
        with self._db.atomic():
            key = self._insert(row, stored, f"ON CONFLICT ({self._list(target)}) DO UPDATE SET {changes}")
            if not self._is_key_of(row, key):
                row = row | dict(zip(self.key, key.values))
                [stored] = self._encrypt(catalog, [row])
                key = self._update(row, stored)
            self._confirm(catalog, [row], [key])
        parts = zip(self.key.items(), key.values)
        return {name: datetime.fromisoformat(part) if kind == "timestamp" and not self.sqlite else part for (name, kind), part in parts}

    def find(self, column: str, value, select: list[str] = ()) -> list[dict]:
        """Return the rows in which a column equals a value: their key, encrypted columns and those in select.

        The first search that finds nothing samples the index, and gives a RuntimeWarning if it is wrong.
        """
        if value is None:
            raise ValueError("no value equals NULL")
        catalog, names = self._read_catalog(), list(dict.fromkeys([*self.key, *self.encrypted, *select]))
        if column not in self.encrypted:
            return self._select(catalog, names, f"WHERE {self._quote(column)} IN ({self.mark}, {self.mark})", self._spellings(column, value))
        entry = self._entry(catalog, column)
        if entry["index_kind"] == "order" and entry["value_type"] in ("text", "bytes"):
            raise ValueError(f"different values of {column} share a token; reindex it as equal")
        [wanted] = self._tokens(entry, [value])
        rows = self._select(catalog, names, f"WHERE {self._equal([_token_column(entry)], '')}", [wanted])
        if not rows:
            self._sample(catalog, column)
        # The database could return any row, so check the decrypted values.
        tokens = self._tokens(entry, [row[column] for row in rows])
        return [row for row, token in zip(rows, tokens) if token == wanted]

    def _sample(self, catalog: dict, column: str) -> None:
        entry = self._entry(catalog, column)
        token, index_key = _token_column(entry), bytes(entry["index_key"])
        if index_key in _sampled:
            return
        try:
            rows = self._select(catalog, [column, token], f"WHERE {self._quote(token)} IS NOT NULL ORDER BY {self._quote(token)} LIMIT {_SAMPLE_SIZE}", [])
            tokens = self._tokens(entry, [row[column] for row in rows])
        except AgentError:  # about a row that the caller did not ask for; column check lists those
            _sampled.add(index_key)
            return
        if rows:
            _sampled.add(index_key)
        if any(bytes(row[token]) != right for row, right in zip(rows, tokens) if right is not None):
            warnings.warn(f"searches of {self.name}.{column} miss rows whose tokens were made with another index key, "
                          "as in another database; run tae-client column reindex", RuntimeWarning, stacklevel=3)

    def _confirm(self, catalog: dict, rows: list[dict], keys: list[_StoredKey]) -> None:
        """Fail unless the rows are stored under the keys to which their cells are bound.

        Encrypting again for the stored key would let the database move a value to any row.
        """
        for row, key in zip(rows, keys):
            if not self._is_key_of(row, key):
                raise ValueError(f"{self.name} stores the key {self._key_of(row)} as {key.values}, under which the cells would not decrypt; "
                                 "pass the key as it is stored, and a time with a time zone only if its column has one")
        self._check_types(catalog, keys)

    def _is_key_of(self, row: dict, key: _StoredKey) -> bool:
        parts = zip(self.key.values(), self._key_of(row), key.values)
        return all(_canonical(kind, given) == _canonical(kind, stored) for kind, given, stored in parts)

    def _check_types(self, catalog: dict, keys: list[_StoredKey]) -> None:
        """Have the agent refuse keys that the given types bind to other bytes than the stored ones do."""
        entry = next((catalog[name] for name in self.encrypted if name in catalog), None)
        if entry is None or entry.get("key_types"):  # then every encryption has checked them
            return
        for types in {key.types for key in keys} - {tuple(self.key.values())}:
            items = [{"key": key.values, "value": None} for key in keys if key.types == types]
            self._call("encrypt", entry | {"key_types": json.dumps(types)}, items, write_plaintext=True)

    def _read_catalog(self) -> dict[str, dict]:
        # Every rotation changes these rows, and an old copy stops working, so they are never cached.
        names, rows = self._db.query(f"SELECT * FROM tae_columns WHERE table_name = {self.mark}", [self.name])
        entries = [dict(zip(names, values)) for values in rows]
        return {entry["column_name"]: entry for entry in entries}

    def _entry(self, catalog: dict, column: str) -> dict:
        if column not in catalog:
            raise LookupError(f"tae_columns lists no column {column} of {self.name}")
        if json.loads(catalog[column]["row_key"]) != list(self.key):  # no other reader could open the cells
            raise ValueError(f"the key of {self.name} is {catalog[column]['row_key']}, in this order")
        return catalog[column]

    def _call(self, operation: str, entry: dict, items: list[dict], **options) -> list[dict]:
        fields = {"table": self.name, "column": entry["column_name"], "key_types": list(self.key.values()), "catalog": entry}
        url = f"{os.environ['VAULT_ADDR']}/v1/transit/column/{operation}/{self.keyset}"
        results = []
        for batch in _batches(items):
            body = _to_json(self.options | options | fields | {"batch_input": batch}).encode()
            try:
                with _agent.open(urllib.request.Request(url, body, {"X-Vault-Token": os.environ["VAULT_TOKEN"]}), timeout=60) as response:
                    results += json.load(response)["data"]["batch_results"]
            except urllib.error.HTTPError as error:
                raise AgentError(f"{error.code}: {error.read().decode()}") from None
        return results

    def _tokens(self, entry: dict, values: list) -> list[bytes | None]:
        return [_from_base64(result["token"]) for result in self._call("tokens", entry, [{"value": value} for value in values])]

    def _encrypt(self, catalog: dict, rows: list[dict]) -> list[dict]:
        """Return what to store in each row's columns other than the key's."""
        stored = [{name: value for name, value in row.items() if name not in self.key and name not in self.encrypted} for row in rows]
        for name in self.encrypted:
            given = [(row, columns) for row, columns in zip(rows, stored) if name in row]
            if not given:
                continue
            entry = self._entry(catalog, name)
            results = self._call("encrypt", entry, [{"key": self._key_of(row), "value": row[name]} for row, _ in given])
            for (row, columns), result in zip(given, results, strict=True):
                columns[name + "_enc"] = _from_base64(result["cell"])
                columns[_token_column(entry)] = _from_base64(result["token"])
                if entry["state"] != "encrypted" and self.options.get("write_plaintext"):
                    # The plaintext must still equal the cell, and tae takes a time without a zone for UTC.
                    in_utc = self._db.django and self.connection.timezone_name == "UTC"
                    columns[name] = self._as_django(name, row[name]) if in_utc and entry["value_type"] == "timestamp" else row[name]
        return stored

    def _select(self, catalog: dict, names: list[str], clauses: str, operands: list) -> list[dict]:
        stored = self._list(name + "_enc" if name in self.encrypted else name for name in names)
        _, found = self._db.query(f"SELECT {stored}, {self._read_key()} FROM {self._quote(self.name)} {clauses}", operands)
        rows = [dict(zip(names, values)) for values in found]
        keys = [list(values[len(names):]) for values in found]
        for name in self.encrypted:
            if rows and name in names:
                self._decrypt(self._entry(catalog, name), rows, keys)
        return rows

    def _decrypt(self, entry: dict, rows: list[dict], keys: list[list]) -> None:
        column, parse = entry["column_name"], _PARSERS.get(entry["value_type"].partition("(")[0])
        results = self._call("decrypt", entry, [{"key": key, "cell": row[column]} for row, key in zip(rows, keys)])
        for row, result in zip(rows, results, strict=True):
            value = result["value"]
            row[column] = parse(value) if parse and value is not None else value

    def _insert(self, row: dict, stored: dict, clause: str) -> _StoredKey:
        values = [*self._key_of(row), *stored.values()]
        overriding = "" if self.sqlite else "OVERRIDING SYSTEM VALUE"  # for GENERATED ALWAYS
        key = self._write(f"INSERT INTO {self._quote(self.name)} AS t ({self._list([*self.key, *stored])}) {overriding} "
                          f"VALUES ({', '.join([self.mark] * len(values))}) {clause}", values)
        if key is None:
            raise LookupError(f"a trigger or a conflict clause kept the row with the key {self._key_of(row)} out of {self.name}")
        return key

    def _update(self, row: dict, stored: dict) -> _StoredKey:
        statement = f"UPDATE {self._quote(self.name)} SET {self._equal(stored, ', ')} WHERE {self._equal(self.key, ' AND ')}"
        key = self._write(statement, [*stored.values(), *self._key_of(row)])
        if key is None:
            raise LookupError(f"{self.name} has no row with the key {self._key_of(row)}")
        return key

    def _write(self, statement: str, values: list) -> _StoredKey | None:
        """Return the key of the one row that a statement has written."""
        type_of = "typeof({})" if self.sqlite else "pg_typeof(COALESCE({}, NULL))::text"  # COALESCE resolves a domain
        types = ", ".join(type_of.format(self._quote(name)) for name in self.key)
        _, rows = self._db.query(f"{statement} RETURNING {self._read_key()}, {types}", values)
        if len(rows) != 1:
            return None
        key, types = list(rows[0][:len(self.key)]), rows[0][len(self.key):]
        if self.sqlite and not all(name in _SQLITE_TYPES for name in types):
            raise ValueError(f"the key {key} of {self.name} is stored as {', '.join(types)}; cells need integers, text or bytes")
        return _StoredKey(key, tuple((_SQLITE_TYPES if self.sqlite else _POSTGRES_TYPES).get(name, "text") for name in types))

    def _read_key(self) -> str:
        """Select the key so that no converter of a driver or framework changes its spelling."""
        if self.sqlite:
            return ", ".join("+" + self._quote(name) for name in self.key)
        return ", ".join(_POSTGRES_READS.get(kind, "{}").format(self._quote(name)) for name, kind in self.key.items())

    def _compared_column(self, catalog: dict, name: str) -> str:
        if name not in self.encrypted:
            return name
        entry = self._entry(catalog, name)  # UNIQUE moves to the token when the plaintext is dropped
        return _token_column(entry) if entry["state"] == "encrypted" else name

    def _spell(self, row: dict, unique: list[str] = ()) -> dict:
        """Return the row in Django's spelling, except where the driver's identifies a stored row."""
        spelled = {name: value if name in self.encrypted else self._as_django(name, value) for name, value in row.items()}
        for columns in (self.key, unique):
            choices = {name: self._spellings(name, row[name]) for name in columns if name in row and name not in self.encrypted}
            if all(earlier is django for earlier, django in choices.values()):
                continue
            # Earlier versions spelled some columns of a row as Django does, or none.
            is_earlier = self._equal(choices, ", ")
            either = " AND ".join(f"{self._quote(name)} IN ({self.mark}, {self.mark})" for name in choices)
            operands = [earlier for earlier, _ in choices.values()] + [value for pair in choices.values() for value in pair]
            _, found = self._db.query(f"SELECT {is_earlier} FROM {self._quote(self.name)} WHERE {either}", operands)
            if found:
                spelled |= {name: earlier for (name, (earlier, _)), stored in zip(choices.items(), max(found)) if stored}
        return spelled

    def _spellings(self, column: str, value) -> list:
        """Return a value as an earlier version may have stored it, and as Django does."""
        spelled = self._as_django(column, value)
        return [value if isinstance(value, (UUID, date)) else spelled, spelled]  # no other type had two spellings

    def _as_django(self, column: str, value):
        """Spell a value as the field does that Django declares with the column's type."""
        if not self._db.django:
            return value
        if isinstance(value, (IPv4Address, IPv6Address)):
            mapped = getattr(value, "ipv4_mapped", None)
            return f"::ffff:{mapped}" if mapped else str(value)
        if isinstance(value, (dict, list)) and self._declared_type(column) in ("text", "jsonb"):
            return json.dumps(value)
        if not (self.sqlite and isinstance(value, (UUID, date, time, timedelta))):  # PostgreSQL has these types
            return value
        match value, self._declared_type(column):
            case UUID(), "char(32)":
                return value.hex
            case datetime(), "datetime" if self.connection.timezone is not None:
                return self.connection.ops.adapt_datetimefield_value(value)
            case datetime(), "date":
                return str((value.astimezone(_django_time_zone()) if value.tzinfo else value).date())
            case date(), "datetime" if not isinstance(value, datetime):
                zone = None if self.connection.timezone is None else _django_time_zone()
                return self.connection.ops.adapt_datetimefield_value(datetime.combine(value, time(), zone))
            case time(), _:
                return self.connection.ops.adapt_timefield_value(value)
            case timedelta(), _:
                return value // timedelta(microseconds=1)
        return value

    def _declared_type(self, column: str) -> str | None:
        if self.sqlite:
            statement = "SELECT lower(type) FROM pragma_table_info(%s) WHERE name = %s COLLATE NOCASE"
        else:
            statement = "SELECT atttypid::regtype::text FROM pg_attribute WHERE attrelid = quote_ident(%s)::regclass AND attname = %s"
        _, declared = self._db.query(statement, [self.name, column])
        return declared[0][0] if declared else None

    def _key_of(self, row: dict) -> list:
        key = [row[name] for name in self.key]
        if self.sqlite:  # which stores a time as text, spelled as sqlite3 does
            return [str(part) if isinstance(part, date) else part for part in key]
        return key

    @property
    def _db(self) -> "_Database":
        return _Database(self.connection)

    def _quote(self, name: str) -> str:
        # SQLite takes an unknown name in double quotes for a string.
        quote = "`" if self.sqlite else '"'
        quoted = quote + name.replace(quote, 2 * quote) + quote
        return quoted.replace("%", "%%") if self.mark == "%s" else quoted

    def _list(self, names) -> str:
        return ", ".join(map(self._quote, names))

    def _equal(self, names, separator: str) -> str:
        return separator.join(f"{self._quote(name)} = {self.mark}" for name in names)


class _Database:
    """Statements and transactions on any supported connection."""

    def __init__(self, connection):
        self.connection = connection
        self.django, self.sqlalchemy = hasattr(connection, "vendor"), hasattr(connection, "exec_driver_sql")
        if self.django:
            self.sqlite = connection.vendor == "sqlite"
        elif self.sqlalchemy:
            self.sqlite = connection.dialect.name == "sqlite"
        elif hasattr(connection, "cursor"):
            self.sqlite = isinstance(connection, sqlite3.Connection)
        else:
            raise TypeError(f"{type(connection).__name__} is no connection; in SQLAlchemy, pass engine.connect() or session.connection()")
        self.mark = "?" if self.sqlite and not self.django else "%s"

    def query(self, statement: str, values: list = ()) -> tuple[list[str], list]:
        """Run a statement, and return the names and rows of its result."""
        values = tuple(_to_text(value) if isinstance(value, (Decimal, UUID)) else value for value in values)
        if self.sqlalchemy:
            result = self.connection.exec_driver_sql(statement, values)
            return (list(result.keys()), result.fetchall()) if result.returns_rows else ([], [])
        cursor = self.connection.cursor()
        cursor.execute(statement, values)
        return ([field[0] for field in cursor.description], cursor.fetchall()) if cursor.description else ([], [])

    @contextmanager
    def atomic(self):
        """Undo the block's statements if it fails. The connection must have run a statement before."""
        # Outside of a transaction, SQLAlchemy 1.4 commits each write. Later versions are in one by now.
        with self.connection.begin() if self.sqlalchemy and not self.connection.in_transaction() else nullcontext():
            commits = self._autocommit() and not self._in_transaction()
            if commits:
                self.query("BEGIN")
            else:
                if self.sqlite and not self._in_transaction():  # or releasing the savepoint would commit
                    self.query("BEGIN " + self._driver().isolation_level)
                self.query("SAVEPOINT tae_columns")
            try:
                yield
                self.query("COMMIT" if commits else "RELEASE tae_columns")
            except BaseException:
                if self._in_transaction():  # some errors end it
                    for statement in ["ROLLBACK"] if commits else ["ROLLBACK TO tae_columns", "RELEASE tae_columns"]:
                        self.query(statement)
                raise

    def _driver(self):
        if self.sqlalchemy:
            return self.connection.connection.dbapi_connection
        return self.connection.connection if self.django else self.connection

    def _autocommit(self) -> bool:
        driver = self._driver()
        return getattr(driver, "autocommit", False) is True or self.sqlite and driver.isolation_level is None

    def _in_transaction(self) -> bool:
        open_or_failed = (2, 3)  # libpq's PQTRANS_INTRANS and PQTRANS_INERROR
        return self._driver().in_transaction if self.sqlite else self._driver().info.transaction_status in open_or_failed


def _batches(items: list[dict]) -> Iterator[list[dict]]:
    """Divide items among requests. One that exceeds _BATCH_BYTES goes alone."""
    batch, total = [], 0
    for item in items:
        size = len(_to_json(item))  # which is ASCII
        if batch and (len(batch) == _BATCH_SIZE or total + size > _BATCH_BYTES):
            yield batch
            batch, total = [], 0
        batch.append(item)
        total += size
    if batch:
        yield batch


def _django_time_zone():
    from django.conf import settings  # only Django's connections get here

    return ZoneInfo(settings.TIME_ZONE)


def _token_column(entry: dict) -> str:
    return f"{entry['column_name']}_idx{int(entry['generation'])}"


def _canonical(kind: str, part):
    """Return equal results for the spellings of a key part that the agent binds alike."""
    text = str(part) if isinstance(part, (str, int, float)) or part is None else _to_text(part)
    try:
        if kind in ("date", "timestamp"):
            moment = datetime.fromisoformat(text)
            return moment if moment.tzinfo else moment.replace(tzinfo=timezone.utc)
        if kind == "uuid":
            return UUID(text)
        if kind == "int":
            return Decimal(text)
    except (ValueError, ArithmeticError):
        pass
    return text.rstrip(" ") if kind == "char" else text


def _to_json(value) -> str:
    return json.dumps(value, default=_to_text)


def _to_text(value) -> str:
    """Spell a value for which JSON has no type."""
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, Decimal):
        return format(value, "f")
    if isinstance(value, UUID):
        return str(value)
    return b64encode(value).decode()


def _from_base64(text: str | None) -> bytes | None:
    return None if text is None else b64decode(text)

"""Add and find users by an encrypted email address, through the agent.

    psql "$DATABASE_URL" -c 'CREATE TABLE users (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email text NOT NULL UNIQUE)'
    tae-client column encrypt --db env:DATABASE_URL --table users --column email --type text --index equal --fold-case --drop-plaintext
    tae-client agent --listen 127.0.0.1:8200 --token-file token &
    VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN=$(cat token) python3 users.py
"""

import json
import os
import urllib.error
import urllib.request
from base64 import b64decode, b64encode

import psycopg2.errors
import psycopg2.extras
from psycopg2 import sql

# Plaintext must not pass through a proxy that the environment names.
agent = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Column:
    """An encrypted column. Create it again after "column reindex" or a rotation."""

    def __init__(self, cursor, table: str, column: str, key_types: list[str], keyset: str = "default"):
        cursor.execute("SELECT * FROM tae_columns WHERE table_name = %s AND column_name = %s", (table, column))
        catalog = cursor.fetchone()
        if catalog is None:
            raise LookupError(f"{table}.{column} is not encrypted")
        self.keyset = keyset
        self.request = {"table": table, "column": column, "key_types": key_types, "catalog": catalog}
        self.token_column = sql.Identifier(f"{column}_idx{catalog['generation']}")

    def call(self, operation: str, items: list[dict]) -> list[dict]:
        body = json.dumps({**self.request, "batch_input": items}, default=lambda data: b64encode(data).decode())
        url = f"{os.environ['VAULT_ADDR']}/v1/transit/column/{operation}/{self.keyset}"
        try:
            with agent.open(urllib.request.Request(url, body.encode(), {"X-Vault-Token": os.environ["VAULT_TOKEN"]})) as response:
                return json.load(response)["data"]["batch_results"]
        except urllib.error.HTTPError as error:
            raise RuntimeError(json.load(error)["errors"][0]) from None


def add_user(cursor, email: Column, address: str) -> int:
    # The ciphertext is bound to the key, so the key is drawn first.
    cursor.execute("SELECT nextval(pg_get_serial_sequence('users', 'id')) AS id")
    key = cursor.fetchone()["id"]
    [stored] = email.call("encrypt", [{"key": [key], "value": address}])
    insert = sql.SQL("INSERT INTO users (id, email_enc, {}) OVERRIDING SYSTEM VALUE VALUES (%s, %s, %s)")
    cursor.execute(insert.format(email.token_column), (key, b64decode(stored["cell"]), b64decode(stored["token"])))
    return key


def find_users(cursor, email: Column, address: str) -> dict[int, str]:
    [wanted] = email.call("tokens", [{"value": address}])
    cursor.execute(sql.SQL("SELECT id, email_enc FROM users WHERE {} = %s").format(email.token_column), (b64decode(wanted["token"]),))
    rows = cursor.fetchall()
    values = email.call("decrypt", [{"key": [row["id"]], "cell": row["email_enc"]} for row in rows])
    # The database could return any row, so check the decrypted values.
    tokens = email.call("tokens", values)
    return {row["id"]: item["value"] for row, item, token in zip(rows, values, tokens) if token == wanted}


def main() -> None:
    connection = psycopg2.connect(os.environ["DATABASE_URL"], cursor_factory=psycopg2.extras.RealDictCursor)
    connection.autocommit = True
    cursor = connection.cursor()
    email = Column(cursor, "users", "email", ["int"])
    for address in ("Sales@example.com", "support@example.com", "SALES@example.com"):
        try:
            print("added", add_user(cursor, email, address))
        except psycopg2.errors.UniqueViolation:
            print("duplicate", address)
    print("found", find_users(cursor, email, "sales@EXAMPLE.com"))


if __name__ == "__main__":
    main()

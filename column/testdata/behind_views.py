"""For each line of JSON, save an address through the views of the schema api, and print the rows that have it."""

import json
import sys

import psycopg2
from tae_columns import Table

sys.stdout.reconfigure(encoding="utf-8", line_buffering=True)
connection = psycopg2.connect(sys.argv[1], options="-c search_path=api")
connection.autocommit = True
for request in map(json.loads, sys.stdin.buffer):
    table = Table(connection, request["table"], {"id": "int"}, ["mail"], migrating=["mail"] if request["migrating"] else [],
                  renamed_from=request["renamed_from"], index_keyset=request["index_keyset"])
    table.update({"id": request["id"], "mail": request["mail"]})
    print(*(f"{row['id']} {row['mail']}" for row in table.find("mail", request["mail"])))

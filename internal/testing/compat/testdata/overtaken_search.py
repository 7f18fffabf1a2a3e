"""A reindex that keeps the tokens' name overtakes a search of columns.db: overtaken_search.py table|statement TAE_CLIENT"""

import sqlite3
import subprocess
import sys

from tae_columns import Statement, Table

ADA = "ada@shop.test"
connection = sqlite3.connect("columns.db", isolation_level=None)


def reindex():
    subprocess.run([sys.argv[2], "column", "reindex", "--db=sqlite:columns.db", "--table=accounts", "--column=email", "--keep-name"],
                   check=True, capture_output=True)


def select_after_reindex(*args):
    del accounts._select
    reindex()
    return accounts._select(*args)


accounts = Table(connection, "accounts", {"login": "text", "site": "int"}, ["email"])
assert accounts.find("email", "nobody@shop.test") == []  # which uses up the sample of the tokens
try:
    if sys.argv[1] == "table":
        accounts._select = select_after_reindex
        accounts.find("email", ADA)
    else:
        statement = Statement(accounts)
        statement.search_tokens("email", [ADA])
        reindex()
        statement.check_searches()
except LookupError as error:
    print(error)
print(len(accounts.find("email", ADA)))

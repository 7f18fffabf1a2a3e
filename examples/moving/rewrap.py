"""Moves the transit values of one table to another keyset, as docs/moving.md describes.

It needs an agent with --move-on-rewrap, and that agent's token in the file "token". A value that an
application has replaced meanwhile is left as it is.
"""
import json, sqlite3, urllib.request
from base64 import b64encode

agent = urllib.request.build_opener(urllib.request.ProxyHandler({}))
headers = {"X-Vault-Token": open("token").read().strip()}
db, last = sqlite3.connect("/var/shop/orders.db"), -1
while rows := db.execute("SELECT id, address FROM orders WHERE id > ? AND address IS NOT NULL ORDER BY id LIMIT 100", [last]).fetchall():
    items = [{"ciphertext": old, "associated_data": b64encode(f"orders/{id}/address".encode()).decode()} for id, old in rows]
    body = json.dumps({"batch_input": items}).encode()
    with agent.open(urllib.request.Request("http://127.0.0.1:8200/v1/transit/rewrap/orders", body, headers)) as response:
        results = json.load(response)["data"]["batch_results"]
    with db:
        for (last, old), result in zip(rows, results):
            db.execute("UPDATE orders SET address = ? WHERE id = ? AND address = ?", [result["ciphertext"], last, old])

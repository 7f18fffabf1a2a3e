"""Calls the agent until it is stopped: load.py LOG ADDRESS [TOKEN]

Half of the callers keep their connections, and none repeats a request. LOG gets a line for each
request, which begins with "passed" or "failed".
"""
import http.client
import socket
import sys
import threading
import time

log = open(sys.argv[1], "ab", buffering=0)
address = sys.argv[2]
headers = {"X-Vault-Token": sys.argv[3]} if sys.argv[3:] else {}


class UnixConnection(http.client.HTTPConnection):
    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(address)


def call(keeps):
    if address.startswith("/"):
        connection = UnixConnection("localhost", timeout=120)
    else:
        connection = http.client.HTTPConnection(address, timeout=120)
    while True:
        try:
            connection.request("POST", "/v1/transit/encrypt/orders", b'{"plaintext":"bQ=="}', headers)
            body = connection.getresponse().read()
            outcome = "passed" if b"vault:v1:" in body else f"failed {body!r}"
        except (OSError, http.client.HTTPException) as error:
            outcome = f"failed {error!r}"
            connection.close()
        log.write(f"{outcome} keeps={keeps}\n".encode())
        if not keeps:
            connection.close()
        time.sleep(0.1)


for i in range(8):
    threading.Thread(target=call, args=[i % 2 == 0]).start()

"""Does with hvac what internal/testing/interop/signup does with Vault's Go client."""
import base64
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import hvac


def sign_up(name):
    transit = hvac.Client().secrets.transit
    while True:
        try:
            transit.create_key(name)
            break
        except hvac.exceptions.VaultDown:
            time.sleep(0.2)
    sealed = transit.encrypt_data(name, plaintext=base64.b64encode(name.encode()).decode())
    return name, sealed["data"]["ciphertext"]


with ThreadPoolExecutor(16) as pool:
    for name, ciphertext in pool.map(sign_up, sys.argv[1:]):
        print(name, ciphertext)

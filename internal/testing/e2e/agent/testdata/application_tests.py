"""Runs the steps of an application's tests against $VAULT_ADDR, and prints their outcomes as JSON.

With the argument "suite", it also sets up and tears down as the suites of Vault's client libraries do.
"""

import json
import sys
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

import hvac

CALLERS = 8
PLAINTEXT = b64encode(b"4 Quai Perrache").decode()
# The errors that applications recognize by their first words.
WORDS = {
    "encryption key not found": "no key",
    "cipher: message authentication failed": "not authentic",
    "ciphertext or signature version is disallowed by policy (too old)": "too old",
    "path is already in use": "in use",
}
outcomes: dict[str, dict[str, str]] = {}


def step(name: str, call: Callable[[], Any], *fields: str) -> Any:
    """Records some fields of a response, or the kind and text of its error, and returns its data."""
    try:
        response = call()
    except hvac.exceptions.VaultError as error:
        meanings = [meaning for words, meaning in WORDS.items() if str(error).startswith(words)]
        outcomes[name] = {"result": " ".join([type(error).__name__] + meanings), "error": str(error)}
        return None
    data = response["data"] if isinstance(response, dict) else None
    outcomes[name] = {"result": " ".join(["ok"] + [str(data[field]) for field in fields])}
    return data


def life_of_key(key: str) -> None:
    transit = hvac.Client().secrets.transit
    versions = "latest_version", "min_decryption_version"

    def read(when: str) -> None:
        step(f"{key}: read {when}", lambda: transit.read_key(key), *versions)

    def decrypt(what: str, value: dict[str, str]) -> None:
        step(f"{key}: decrypt {what}", lambda: transit.decrypt_data(key, value["ciphertext"]), "plaintext")

    read("before creation")
    step(f"{key}: rotate before creation", lambda: transit.rotate_key(key))
    step(f"{key}: create", lambda: transit.create_key(key), *versions)
    step(f"{key}: create again", lambda: transit.create_key(key, key_type="aes256-gcm96"), *versions)
    assert key in transit.list_keys()["data"]["keys"]
    first = step(f"{key}: encrypt", lambda: transit.encrypt_data(key, PLAINTEXT), "key_version")
    step(f"{key}: rotate", lambda: transit.rotate_key(key), *versions)
    step(f"{key}: encrypt after rotation", lambda: transit.encrypt_data(key, PLAINTEXT), "key_version")
    step(f"{key}: data key", lambda: transit.generate_data_key(key, "plaintext"), "key_version")
    decrypt("after rotation", first)
    second = step(f"{key}: rewrap", lambda: transit.rewrap_data(key, first["ciphertext"]), "key_version")

    for minimum in 2, 3, 1:
        step(f"{key}: minimum {minimum}", lambda: transit.update_key_configuration(key, min_decryption_version=minimum), *versions)
        read(f"with minimum {minimum}")
        decrypt(f"version 1 with minimum {minimum}", first)
        decrypt(f"version 2 with minimum {minimum}", second)

    step(f"{key}: allow deletion", lambda: transit.update_key_configuration(key, deletion_allowed=True))
    step(f"{key}: delete", lambda: transit.delete_key(key))
    read("after deletion")
    decrypt("after deletion", second)
    step(f"{key}: rewrap after deletion", lambda: transit.rewrap_data(key, second["ciphertext"]))
    batch = [{"ciphertext": second["ciphertext"]}, {"ciphertext": ""}]
    step(f"{key}: batch after deletion", lambda: hvac.Client().write(f"transit/decrypt/{key}", batch_input=batch))
    step(f"{key}: delete again", lambda: transit.delete_key(key))
    assert key not in transit.list_keys()["data"]["keys"]


def share_key(caller: int) -> None:
    transit = hvac.Client().secrets.transit
    transit.create_key("shared")
    value = transit.encrypt_data("shared", PLAINTEXT)["data"]["ciphertext"]
    transit.rotate_key("shared")
    step(f"shared: caller {caller}", lambda: transit.decrypt_data("shared", value), "plaintext")


def below_minimum(key: str) -> None:
    transit = hvac.Client().secrets.transit
    transit.create_key(key)
    value = transit.encrypt_data(key, PLAINTEXT)["data"]["ciphertext"]
    transit.rotate_key(key)
    transit.update_key_configuration(key, min_decryption_version=2)
    step("rewrap below the minimum", lambda: transit.rewrap_data(key, value))
    outcomes["versions with a minimum"] = {"result": " ".join(sorted(transit.read_key(key)["data"]["keys"]))}


def wrong_values(client: hvac.Client) -> None:
    transit = client.secrets.transit
    for key in "own", "foreign":
        transit.create_key(key)
    value = transit.encrypt_data("foreign", PLAINTEXT)["data"]["ciphertext"]
    step("decrypt a foreign value", lambda: transit.decrypt_data("own", value))
    step("rewrap a foreign value", lambda: transit.rewrap_data("own", value))

    for position in 0, 20, -1:
        payload = bytearray(b64decode(value.removeprefix("vault:v1:")))
        payload[position] ^= 1
        step(f"decrypt with byte {position} altered", lambda: transit.decrypt_data("foreign", "vault:v1:" + b64encode(payload).decode()))
    step("unchanged settings", lambda: client.write("transit/keys/own/config", min_decryption_version=0, auto_rotate_period="0d"), "min_decryption_version")


def suite(client: hvac.Client) -> None:
    transit = client.secrets.transit
    values: dict[str, str] = {}

    def first_encryption(test: str, path: str) -> None:
        value = step(f"{test}: first encryption", lambda: transit.encrypt_data("Cards", PLAINTEXT, mount_point=path), "key_version")
        values[test] = value["ciphertext"]
        for origin, ciphertext in values.items():
            step(f"{test}: decrypt the value of {origin}", lambda: transit.decrypt_data("Cards", ciphertext, mount_point=path), "plaintext")

    def engines(when: str) -> None:
        listed = client.sys.list_mounted_secrets_engines()["data"]
        outcomes[f"engines {when}"] = {"result": " ".join(sorted(path for path in listed if listed[path]["type"] == "transit"))}

    step("enable a second path", lambda: client.sys.enable_secrets_engine("transit", path="credit-secrets"))
    first_encryption("second path", "credit-secrets")
    path = "team/transit"
    for test in "test 1", "test 2":
        step(f"{test}: encrypt before enabling", lambda: transit.encrypt_data("Cards", PLAINTEXT, mount_point=path))
        step(f"{test}: enable", lambda: client.sys.enable_secrets_engine("transit", path=path))
        step(f"{test}: enable above", lambda: client.sys.enable_secrets_engine("transit", path="team"))
        engines(f"during {test}")
        step(f"{test}: list no key", lambda: transit.list_keys(mount_point=path))
        step(f"{test}: data key without a key", lambda: transit.generate_data_key("Cards", "plaintext", mount_point=path))
        step(f"{test}: nothing to encrypt", lambda: client.write(f"{path}/encrypt/empty"))
        first_encryption(test, path)
        step(f"{test}: rotate", lambda: transit.rotate_key("Cards", mount_point=path), "name", "latest_version")

        transit.update_key_configuration("Cards", deletion_allowed=True, mount_point=path)
        step(f"{test}: delete", lambda: transit.delete_key("Cards", mount_point=path))
        first_encryption(f"{test} after the deletion", path)

        step(f"{test}: RSA key", lambda: transit.create_key("rsa", key_type="rsa-2048", mount_point=path), "name", "latest_version")
        value = transit.encrypt_data("rsa", PLAINTEXT, mount_point=path)["data"]["ciphertext"]
        step(f"{test}: decrypt with RSA", lambda: transit.decrypt_data("rsa", value, mount_point=path), "plaintext")
        step(f"{test}: list", lambda: transit.list_keys(mount_point=path), "keys")
        for attempt in "disable", "disable again":
            step(f"{test}: {attempt}", lambda: client.sys.disable_secrets_engine(path))
        engines(f"after {test}")


def other_habits(client: hvac.Client) -> None:
    transit = client.secrets.transit
    step("enable again", lambda: client.sys.enable_secrets_engine("transit"))
    step("enable at another path", lambda: client.sys.enable_secrets_engine("transit", path="other"))
    step("encrypt without a key", lambda: transit.encrypt_data("implicit", PLAINTEXT))
    step("create a deleted key", lambda: transit.create_key("alone"))
    step("name with capitals", lambda: transit.create_key("Orders"))
    step("exportable key", lambda: transit.create_key("exportable", exportable=True))
    step("convergent key", lambda: transit.create_key("convergent", derived=True, convergent_encryption=True))
    step("signing key", lambda: transit.create_key("signing", key_type="ed25519"))
    step("derived key", lambda: transit.create_key("derived", derived=True), "derived")
    step("derived key, no context", lambda: transit.encrypt_data("derived", PLAINTEXT))
    step("delete without allowing it", lambda: transit.delete_key("derived"))
    step("type", lambda: transit.read_key("shared"), "type")
    step("read deletion_allowed", lambda: transit.update_key_configuration("shared", deletion_allowed=True), "deletion_allowed")
    step("min_encryption_version", lambda: transit.update_key_configuration("shared", min_decryption_version=2, min_encryption_version=3))
    step("auto_rotate_period", lambda: client.write("transit/keys/shared/config", auto_rotate_period="24h"))
    step("new key with a period", lambda: client.write("transit/keys/daily", auto_rotate_period="24h"), "auto_rotate_period")
    step("trim", lambda: transit.trim_key("shared", 2))
    step("hmac", lambda: transit.generate_hmac("shared", PLAINTEXT))
    step("KV", lambda: client.secrets.kv.v2.create_or_update_secret("a", {"b": "c"}))
    step("child token", client.auth.token.create)
    step("disable", lambda: client.sys.disable_secrets_engine("transit"))


def main() -> None:
    client = hvac.Client()
    assert client.is_authenticated() and not client.sys.is_sealed()
    step("enable", lambda: client.sys.enable_secrets_engine("transit"))
    step("list before any creation", client.secrets.transit.list_keys, "keys")
    step("create default", lambda: client.secrets.transit.create_key("default"))
    step("wrong token", lambda: hvac.Client(token="wrong").secrets.transit.rotate_key("default"))
    life_of_key("alone")

    with ThreadPoolExecutor(CALLERS) as pool:
        list(pool.map(life_of_key, [f"parallel-{caller}" for caller in range(CALLERS)]))
        list(pool.map(share_key, range(CALLERS)))
    step("shared: versions", lambda: client.secrets.transit.read_key("shared"), "latest_version")

    below_minimum("closed")
    wrong_values(client)
    other_habits(client)
    if sys.argv[1:] == ["suite"]:
        suite(client)
    print(json.dumps(outcomes))


main()

"""Gives each test an application of its own, whose models and migrations it changes as a developer would."""

import importlib
import io
import itertools
import os
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import TestCase, mock

import project  # noqa: F401
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django.db import connection
from django.test import override_settings

sys.dont_write_bytecode = True  # a file can change twice in a second
URL = os.environ["DATABASE_URL"]
_IMPORTS = "from django.db import migrations, models\nfrom tae_django import *\n"
_numbers = itertools.count()


def run(*command: str) -> None:
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, f"{command}: {result.stderr}{result.stdout}"


def sql(statement: str) -> list[tuple[object, ...]]:
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else []


@contextmanager
def failing_client(on: str = "column") -> Iterator[None]:
    """Let tae-client fail if it has a certain argument."""
    real = subprocess.run

    def fake(arguments, **options):
        return subprocess.CompletedProcess(arguments, 1) if on in arguments else real(arguments, **options)

    with mock.patch("subprocess.run", fake):
        yield


class Sandbox(TestCase):
    def setUp(self):
        self.app = f"app{next(_numbers)}"
        self.table = f"{self.app}_customer"
        root = self.enterContext(tempfile.TemporaryDirectory())
        self.enterContext(mock.patch("sys.path", [root, *sys.path]))

        self.directory = Path(root, self.app)
        (self.directory / "migrations").mkdir(parents=True)
        for package in self.directory, self.directory / "migrations":
            (package / "__init__.py").touch()
        self._installed = None
        self.addCleanup(self._uninstall)

    def _uninstall(self) -> None:
        if self._installed:
            self._installed.disable()
        apps.all_models.pop(self.app, None)
        self._forget_modules(self.app)

    def _forget_modules(self, prefix: str) -> None:
        for name in [name for name in sys.modules if (name + ".").startswith(prefix + ".")]:
            del sys.modules[name]
        importlib.invalidate_caches()

    def models(self, text: str) -> None:
        self._uninstall()
        (self.directory / "models.py").write_text(_IMPORTS + textwrap.dedent(text))
        self._installed = override_settings(INSTALLED_APPS=[*settings.INSTALLED_APPS, self.app])
        self._installed.enable()

    def customer(self, *lines: str) -> None:
        self.models("class Customer(models.Model):\n" + "".join(f"    {line}\n" for line in lines or ["pass"]))

    def model(self, name: str = "Customer"):
        return apps.get_model(self.app, name)

    @property
    def rows(self):
        return self.model().objects.order_by("pk")

    def migrations(self) -> list[Path]:
        return sorted(self.directory.glob("migrations/0*.py"))

    def write_migration(self, operations: str, atomic: bool = True, functions: str = "") -> Path:
        last = self.migrations()[-1].stem
        path = self.directory / f"migrations/{int(last[:4]) + 1:04}_by_hand.py"
        path.write_text(f"{_IMPORTS}{textwrap.dedent(functions)}\nclass Migration(migrations.Migration):\n    atomic = {atomic}\n"
                        f"    dependencies = [({self.app!r}, {last!r})]\n    operations = [{operations}]\n")
        return path

    def manage(self, *arguments: str, **options: object) -> str:
        self._forget_modules(self.app + ".migrations")
        output = io.StringIO()
        call_command(*arguments, stdout=output, stderr=output, **options)
        return output.getvalue()

    def make(self) -> str:
        return self.manage("makemigrations", self.app, interactive=False, skip_checks=False)

    def migrate(self, *target: str) -> None:
        self.manage("migrate", self.app, *target)

    def deploy(self, *lines: str) -> None:
        self.customer(*lines)
        self.make()
        self.migrate()

    def columns(self) -> set[str]:
        with connection.cursor() as cursor:
            return {column.name for column in connection.introspection.get_table_description(cursor, self.table)}

    def column(self, command: str, *flags: str) -> None:
        run("tae-client", "column", command, "--db", URL, "--table", self.table, *flags)

    def assert_encrypted(self, *names: str) -> None:
        self.assertEqual(self.columns() & {*names, *(name + "_enc" for name in names)}, {name + "_enc" for name in names})
        self.column("check")

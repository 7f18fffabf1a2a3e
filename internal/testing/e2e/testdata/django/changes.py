"""What makemigrations, migrate and check do when encrypted fields come, change and go."""

import os
import subprocess
import sys
from unittest import mock

from django.core.exceptions import FieldError
from django.core.management.base import CommandError, SystemCheckError
from django.db import DatabaseError, IntegrityError, connection, transaction
from django.test import override_settings
from sandbox import Sandbox, failing_client, run, sql

from tae_django import columns

ADA, BO = "ada@shop.test", "bo@shop.test"
PLAIN = "email = models.EmailField(unique=True)"
MIGRATING = 'email = EncryptedEmailField(unique=True, index="equal", migrating=True)'
ENCRYPTED = 'email = EncryptedEmailField(unique=True, index="equal")'
STEPS = "1. Add migrating=True"
FILL = """
    def fill(apps, editor):
        apps.get_model({app!r}, "Customer").objects.update(token="s3cret")
"""


def stopped():
    return mock.patch.dict(os.environ, DJANGO_TAE_STOPPED="1")


class Changes(Sandbox):
    def start(self, *lines: str) -> None:
        self.deploy(*lines)
        self.rows.create(email=ADA)

    def assert_duplicate(self, **values: object) -> None:
        with self.assertRaises(IntegrityError), transaction.atomic():
            self.rows.create(**values)

    def applied(self) -> int:
        return len(sql(f"SELECT 1 FROM django_migrations WHERE app = '{self.app}'"))


class NewFields(Changes):
    def test_a_field_comes_and_goes(self):
        self.start(PLAIN)
        self.deploy(PLAIN, "level = EncryptedIntegerField(default=7)", 'token = EncryptedTextField(null=True, index="equal")')
        self.assert_encrypted("level", "token")
        self.assertEqual(list(self.rows.values_list("level", "token")), [(7, None)])

        prefix = columns._prefix(self.model()._meta.get_field("token"))
        self.deploy(PLAIN)
        self.assertEqual(self.columns(), {"id", "email"})
        self.assertEqual(sql(f"SELECT * FROM tae_columns WHERE table_name = '{self.table}'"), [])
        objects = "sqlite_master WHERE name" if connection.vendor == "sqlite" else "pg_proc WHERE proname"
        self.assertEqual(sql(f"SELECT 1 FROM {objects} LIKE '{prefix}%'"), [])
        self.rows.create(email=BO)
        self.migrate("0002")
        self.assert_encrypted("level", "token")
        self.migrate("zero")

    def test_a_failed_encryption_is_resumed(self):
        for lines in [ENCRYPTED], [ENCRYPTED, "level = EncryptedIntegerField(default=7)"]:
            with failing_client(), self.assertRaisesRegex(CommandError, "migrate again"):
                self.deploy(*lines)
            with self.assertRaises((FieldError, DatabaseError)), transaction.atomic():
                self.rows.create(email="early@shop.test")
            self.migrate()
            self.rows.create(email=f"{len(lines)}@shop.test")
        self.assert_encrypted("email", "level")
        self.assertEqual(self.rows.count(), 2)

    def test_an_interrupted_vacuum_is_resumed(self):
        self.start(PLAIN)
        self.deploy(MIGRATING)
        self.column("encrypt", "--column=email", "--type=text", "--drop-plaintext", "--no-vacuum")
        self.deploy(ENCRYPTED)
        self.assert_encrypted("email")

    def test_a_migration_writes_no_plaintext(self):
        self.start(PLAIN)
        self.customer(PLAIN, "token = EncryptedTextField(null=True)")
        operations = 'migrations.AddField("customer", "token", EncryptedTextField(null=True)), migrations.RunPython(fill)'
        path = self.write_migration(operations, functions=FILL.format(app=self.app))
        with self.assertRaisesRegex(FieldError, "cannot write it; use a later one"):
            self.migrate()
        self.assertEqual(self.columns(), {"id", "email"})

        path.write_text(path.read_text().replace("atomic = True", "atomic = False"))
        self.migrate()
        self.assertEqual(self.rows.get().token, "s3cret")
        self.assert_encrypted("token")

    def test_sqlmigrate_changes_nothing(self):
        self.start(PLAIN)
        self.customer(MIGRATING, "token = EncryptedTextField(null=True)")
        self.make()
        self.assertIn('ADD COLUMN "token"', self.manage("sqlmigrate", self.app, "0002"))
        self.assertEqual((self.columns(), columns.progress(connection).orders), ({"id", "email"}, {}))

    def test_makemigrations_updates_the_last_migration(self):
        self.customer(ENCRYPTED)
        self.make()
        self.customer(ENCRYPTED.replace("(", '(db_column="address", '))
        self.manage("makemigrations", self.app, update=True)
        self.migrate()
        self.assert_encrypted("address")

    def test_squashed_migrations_build_a_database(self):
        self.deploy(PLAIN)
        self.write_migration('EncryptField("customer", "email", index="equal"), DropPlaintext("customer", "email")', atomic=False)
        self.customer(ENCRYPTED, "token = EncryptedTextField(null=True)")
        self.make()
        self.manage("squashmigrations", self.app, "0003", interactive=False)
        self.migrate("zero")
        self.migrate()
        self.assert_encrypted("email", "token")

    def test_tables_are_made_without_migrations(self):
        self.customer(ENCRYPTED)
        with override_settings(MIGRATION_MODULES={self.app: None}):
            self.manage("migrate", self.app, run_syncdb=True)
        self.rows.create(email=ADA)
        self.assert_duplicate(email=ADA)
        self.assert_encrypted("email")


class TwoSteps(Changes):
    def test_the_plaintext_stays_until_the_option_is_removed(self):
        self.start(PLAIN)
        self.deploy(MIGRATING)
        self.migrate()
        sql(f"INSERT INTO {self.table} (email) VALUES ('{BO}')")

        self.customer(ENCRYPTED)
        self.assertIn("No changes", self.make())
        self.migrate()
        self.assert_encrypted("email")
        self.assertEqual([row.email for row in self.rows], [ADA, BO])

        self.migrate("0001")
        self.assertEqual(sql(f"SELECT email FROM {self.table} ORDER BY id"), [(ADA,), (BO,)])

    def test_migrate_check_fails_until_each_step_has_finished(self):
        self.start(PLAIN)
        for line in MIGRATING, ENCRYPTED:
            with failing_client(), self.assertRaises(CommandError):
                self.deploy(line)
            before = self.columns()
            with self.assertRaisesRegex(CommandError, "has yet to finish .*email"):
                self.manage("migrate", self.app, check_unapplied=True)
            self.assertEqual((self.columns(), columns.progress(connection).orders), (before, {}))

            self.migrate()
            self.manage("migrate", self.app, check_unapplied=True)

    def test_one_step_changes_nothing_unless_the_application_is_stopped(self):
        self.start(PLAIN)
        self.customer(PLAIN, "name = models.TextField(null=True)")
        self.make()
        self.customer(ENCRYPTED, "name = models.TextField(null=True)")
        self.assertIn(STEPS, self.make())
        with self.assertRaisesRegex(CommandError, STEPS):
            self.migrate()
        self.assertEqual((self.columns(), self.applied()), ({"id", "email"}, 1))

        with stopped():
            self.migrate()
        self.assert_encrypted("email")

    def test_the_schema_editor_refuses_one_step(self):
        self.start(PLAIN)
        plain = self.model()
        self.customer(ENCRYPTED)
        with self.assertRaisesRegex(FieldError, STEPS), connection.schema_editor() as editor:
            editor.alter_field(plain, plain._meta.get_field("email"), self.model()._meta.get_field("email"))

    def test_a_new_database_takes_one_step(self):
        for line in PLAIN, ENCRYPTED:
            self.customer(line)
            self.make()
        self.migrate()
        self.assert_encrypted("email")

    def test_no_plaintext_is_dropped_after_a_failed_first_step(self):
        self.start(PLAIN, "note = models.TextField(null=True)")
        with failing_client("--column=note"), self.assertRaises(CommandError):
            self.deploy(MIGRATING, "note = EncryptedTextField(null=True, migrating=True)")

        for note in "null=True", "null=True, migrating=True":
            with self.assertRaisesRegex(CommandError, "No migrate has finished encrypting .*note"):
                self.deploy(ENCRYPTED, f"note = EncryptedTextField({note})")
        self.assertEqual(sql(f"SELECT email, note FROM {self.table}"), [(ADA, None)])

        self.deploy(MIGRATING, "note = EncryptedTextField(null=True, migrating=True)")
        self.deploy(ENCRYPTED, "note = EncryptedTextField(null=True)")
        self.assert_encrypted("email", "note")

    def test_no_plaintext_is_dropped_after_an_interrupted_backfill(self):
        self.start(PLAIN)
        self.deploy(MIGRATING)
        sql(f"UPDATE tae_columns SET state = 'copying' WHERE table_name = '{self.table}'")
        with self.assertRaisesRegex(CommandError, "No migrate has finished"):
            self.deploy(ENCRYPTED)
        self.assertIn("email", self.columns())

    def test_no_plaintext_is_dropped_from_a_table_without_a_history(self):
        sql(f"CREATE TABLE {self.table} (id bigint PRIMARY KEY, email varchar(254) NOT NULL UNIQUE)")
        sql(f"INSERT INTO {self.table} VALUES (1, '{ADA}')")
        self.customer(ENCRYPTED)
        self.make()
        self.manage("migrate", self.app, fake=True)
        with self.assertRaisesRegex(CommandError, STEPS):
            self.migrate()
        self.assertEqual(self.columns(), {"id", "email"})

    def test_a_renamed_field_keeps_its_plaintext(self):
        self.start('email = models.EmailField(db_column="email")')
        self.deploy('email = EncryptedEmailField(db_column="email", migrating=True)')
        self.customer('address = EncryptedEmailField(db_column="email", migrating=True)')
        self.write_migration('migrations.RenameField("customer", "email", "address")')
        self.migrate()
        self.assertEqual(sql(f"SELECT email FROM {self.table}"), [(ADA,)])

    def test_explicit_operations_keep_their_steps(self):
        self.start(PLAIN)
        self.write_migration('EncryptField("customer", "email", index="equal")')
        self.manage("migrate", self.app, skip_checks=False)
        for line in ENCRYPTED, ENCRYPTED.replace("(", "(blank=True, "):
            self.deploy(line)
            self.migrate()
            self.assertIn("email", self.columns())

        self.write_migration('DropPlaintext("customer", "email")')
        self.migrate()
        self.assert_encrypted("email")
        self.migrate("0002")
        self.assertLessEqual({"email", "email_enc"}, self.columns())
        self.migrate("0001")
        self.assertEqual((self.columns(), sql(f"SELECT email FROM {self.table}")), ({"id", "email"}, [(ADA,)]))

    def test_a_failed_decryption_leaves_its_migration_whole(self):
        self.start(PLAIN)
        self.customer(ENCRYPTED, "name = models.TextField(null=True)")
        self.write_migration('migrations.AlterField("customer", "email", EncryptedEmailField(unique=True, index="equal")), '
                             'migrations.AddField("customer", "name", models.TextField(null=True))')
        with stopped():
            self.migrate()
        with failing_client(), self.assertRaises(CommandError):
            self.migrate("0001")
        self.assertEqual(self.rows.values_list("email", "name").get(), (ADA, None))

        self.migrate("0001")
        self.assertEqual((self.columns(), sql(f"SELECT email FROM {self.table}")), ({"id", "email"}, [(ADA,)]))


class Options(Changes):
    def test_an_index_changes(self):
        self.start("email = EncryptedEmailField()")
        self.deploy(ENCRYPTED)
        self.assert_duplicate(email=ADA)

        with failing_client(), self.assertRaises(CommandError):
            self.deploy('email = EncryptedEmailField(unique=True, index="equal", fold_case=True)')
        self.migrate()
        self.assertEqual(self.rows.get(email__iexact=ADA.upper()), self.rows.get(email=ADA.upper()))
        self.assert_duplicate(email=ADA.upper())

        self.migrate("0001")
        self.assertEqual(sql(f"SELECT index_kind FROM tae_columns WHERE table_name = '{self.table}'"), [("none",)])

    def test_a_failed_removal_of_an_index_is_resumed(self):
        self.start(ENCRYPTED)
        with failing_client(), self.assertRaises(CommandError):
            self.deploy("email = EncryptedEmailField()")
        self.migrate()
        self.assertEqual(sql(f"SELECT index_kind FROM tae_columns WHERE table_name = '{self.table}'"), [("none",)])

    def test_an_index_of_the_plaintext_comes_and_goes(self):
        index = "class Meta:", f"    indexes = [models.Index(fields=['email'], name='{self.app}_email')]"
        self.start(PLAIN, *index)
        with stopped():
            self.deploy(ENCRYPTED, *index)
        self.deploy(ENCRYPTED)
        self.deploy(ENCRYPTED, "visits = models.IntegerField(default=0)", *index)
        self.migrate("0001")
        with connection.cursor() as cursor:
            self.assertEqual(connection.introspection.get_constraints(cursor, self.table)[f"{self.app}_email"]["columns"], ["email"])

    def test_a_default_fills_the_rows_without_a_value(self):
        self.deploy("level = EncryptedIntegerField(null=True)")
        for level in None, 3, None:
            self.rows.create(level=level)
        self.deploy("level = EncryptedIntegerField(default=7)")
        self.assertEqual([row.level for row in self.rows], [7, 3, 7])
        with self.assertRaises(IntegrityError), transaction.atomic():
            self.rows.create(level=None)

    def test_a_keyset_changes_only_after_a_move(self):
        run("tae-node", "keyset", "create", self.app, "--ensure", "--threshold", "2", "--dir", os.environ["NODE_DIR"])
        self.start("note = EncryptedTextField(null=True)", "email = EncryptedEmailField()")
        self.customer(f"note = EncryptedTextField(null=True, keyset={self.app!r})", "email = EncryptedEmailField()")
        with self.assertRaisesRegex(SystemCheckError, "the keyset of its model's other fields"):
            self.make()

        self.customer(f"note = EncryptedTextField(null=True, keyset={self.app!r})", f"email = EncryptedEmailField(keyset={self.app!r})")
        self.assertIn("only after tae-client column move", self.make())
        with self.assertRaisesRegex(FieldError, "only after tae-client column move"):
            self.migrate()
        for name in "email", "note":
            self.column("move", f"--column={name}", f"--to-keyset={self.app}")
        self.migrate()
        self.assertEqual(self.rows.get().email, ADA)

    def test_a_new_database_follows_a_change_of_the_keyset(self):
        run("tae-node", "keyset", "create", self.app, "--ensure", "--threshold", "2", "--dir", os.environ["NODE_DIR"])
        for keyset in "default", self.app:
            self.customer(f"note = EncryptedTextField(null=True, keyset={keyset!r})", f"email = EncryptedEmailField(keyset={keyset!r})")
            self.make()
        self.migrate()
        self.rows.create(email=ADA)
        with override_settings(TAE_KEYSET="other"):
            self.assertEqual(self.rows.get().email, ADA)


class PlainModels(Changes):
    def test_a_new_database_follows_the_rename_of_a_referenced_field(self):
        text = """
            class Customer(models.Model):
                {0} = models.TextField(unique=True)
            class Order(models.Model):
                customer = models.ForeignKey(Customer, models.CASCADE, to_field="{0}")
        """
        self.models(text.format("code"))
        self.make()
        self.models(text.format("slug"))
        self.write_migration('migrations.RenameField("customer", "code", "slug")')
        self.migrate()
        self.assertEqual(self.model("Order").objects.create(customer=self.rows.create(slug="ada")).customer_id, "ada")

    def test_a_key_can_be_of_any_class(self):
        text = """
            class Key(models.Field):
                def get_internal_type(self):
                    return "CharField"
            class Customer(models.Model):
                id = Key(primary_key=True, max_length={})
        """
        for length in 8, 9:
            self.models(text.format(length))
            self.make()
            self.migrate()
        self.assertEqual(self.applied(), 2)


class Refusals(Changes):
    def test_makemigrations_refuses_what_migrate_would(self):
        price = "price = EncryptedDecimalField(max_digits=9, decimal_places=2)"
        email = 'email = EncryptedEmailField(index="equal", fold_case=True)'
        self.deploy(price, email)
        attempts = [
            ("column's name", [price, email.replace("email =", "address =")]),
            ("column's name", [price, email.replace("(", '(db_column="address", ')]),
            ("table's name", [price, email, "class Meta:", '    db_table = "other"']),
            ("its type", [price.replace("=2", "=3"), email]),
            ("its type", ["price = EncryptedTextField()", email]),
            ("make it plain", [price, "email = models.EmailField()"]),
            ("keep fold_case", [price, 'email = EncryptedEmailField(index="equal")']),
            ("primary key", [price, email, "id = models.UUIDField(primary_key=True)"]),
        ]
        for reason, lines in attempts:
            with self.subTest(lines), mock.patch("builtins.input", return_value="y"), mock.patch("sys.stdout"):
                self.customer(*lines)
                with self.assertRaisesRegex(CommandError, reason):
                    self.manage("makemigrations", self.app)
                self.assertEqual(len(self.migrations()), 1)

                with mock.patch("tae_django.history.Change.refusal", return_value=None):
                    self.manage("makemigrations", self.app)
                with self.assertRaisesRegex(SystemCheckError, reason):
                    self.manage("check")
                with self.assertRaisesRegex(FieldError, reason):
                    self.migrate()
                self.migrations()[-1].unlink()

    def test_renames_that_keep_the_names_in_the_database_run(self):
        self.start(ENCRYPTED)
        self.write_migration('migrations.RenameModel("Customer", "Client")')
        with self.assertRaisesRegex(SystemCheckError, f"set Meta.db_table = '{self.table}'"):
            self.manage("check")
        self.migrations()[-1].unlink()

        options = 'EncryptedEmailField(unique=True, index="equal", db_column="email")'
        self.deploy(f"email = {options}", "class Meta:", f"    db_table = {self.table!r}")
        self.models(f"class Client(models.Model):\n    address = {options}\n    class Meta:\n        db_table = {self.table!r}")
        self.write_migration('migrations.RenameModel("Customer", "Client"), migrations.RenameField("client", "email", "address")')
        self.assertIn("No changes", self.make())
        self.migrate()
        self.assertEqual(self.model("Client").objects.get(address=ADA).address, ADA)

    def test_a_parent_keeps_its_key(self):
        heir = "\nclass Customer(Person):\n    email = EncryptedEmailField()"
        self.models("class Person(models.Model):\n    id = models.AutoField(primary_key=True)" + heir)
        self.make()
        self.models("class Person(models.Model):\n    id = models.BigAutoField(primary_key=True)" + heir)
        self.make()
        self.models("class Person(models.Model):\n    id = models.TextField(primary_key=True)" + heir)
        with self.assertRaisesRegex(CommandError, "Customer.email is encrypted, so its cells are bound to the primary key"):
            self.make()

    def test_check_names_what_no_column_can_have(self):
        for reason, lines in {
            "at most 48 bytes": [f"{'a' * 49} = EncryptedTextField()"],
            "the column note_enc": ["note = EncryptedTextField()", "note_enc = models.TextField()"],
            "fold_case needs": ["note = EncryptedTextField(fold_case=True)"],
            "cannot have an index": ['note = EncryptedJSONField(index="equal")'],
        }.items():
            self.customer(*lines)
            with self.subTest(reason), self.assertRaisesRegex(SystemCheckError, reason):
                self.manage("check")

        self.customer(ENCRYPTED)
        with mock.patch.object(connection, "vendor", "mysql"), self.assertRaisesRegex(SystemCheckError, "PostgreSQL or SQLite"):
            self.manage("check")

    def test_the_import_leaves_models_alone_and_needs_no_settings(self):
        subprocess.run([sys.executable, "-c", """
from django.db import models
owners = models.Model, models.QuerySet, models.Manager
before = [dict(vars(owner)) for owner in owners]
import tae_django
assert before == [dict(vars(owner)) for owner in owners]
"""], check=True)

"""Apply random sequences of operations to an encrypted model and to its plain twin. SEEDS says how many sequences."""

import os
import random
from collections import Counter
from contextlib import ExitStack
from datetime import UTC, date, datetime
from decimal import Decimal

from django.core.exceptions import FieldError, MultipleObjectsReturned, ObjectDoesNotExist
from django.db import DatabaseError, IntegrityError, connection, transaction
from django.db.models import Count, F, Max, Q
from sandbox import URL, Sandbox, run

STEPS = 250
MODELS = """
    class Common(models.Model):
        name = models.CharField(max_length=20, unique=True)
        visits = models.IntegerField(default=0)
        parent = models.ForeignKey("self", models.SET_NULL, null=True, related_name="children")
        class Meta:
            abstract = True
    class Plain(Common):
        email = models.EmailField(unique=True)
        token = models.TextField(null=True)
        level = models.IntegerField(default=7)
        price = models.DecimalField(max_digits=9, decimal_places=2, null=True)
        seen = models.DateTimeField(null=True)
        born = models.DateField(null=True)
        config = models.JSONField(null=True)
        caller = models.GenericIPAddressField(null=True, blank=True)
    class Secret(Common):
        email = EncryptedEmailField(unique=True, index="equal")
        token = EncryptedTextField(null=True, index="equal")
        level = EncryptedIntegerField(default=7, index="equal")
        price = EncryptedDecimalField(max_digits=9, decimal_places=2, null=True)
        seen = EncryptedDateTimeField(null=True)
        born = EncryptedDateField(null=True)
        config = EncryptedJSONField(null=True)
        caller = EncryptedGenericIPAddressField(null=True, blank=True)
    class PlainHeir(Plain):
        pass
    class SecretHeir(Secret):
        pass
"""
VALUES = {
    "email": [f"{i}@shop.test" for i in range(40)],
    "token": [None, None, "", "a", "A", "100% %s'", "Οδός 🙂"],
    "level": [-1, 0, 7, "7", None],
    "price": [None, Decimal("1.5"), Decimal("-0.014"), "3"],
    "seen": [None, datetime(2027, 1, 5, 9, 0, 0, 1, UTC), "2027-01-05T09:00+09:00"],
    "born": [None, date(1815, 12, 10), "2000-02-29"],
    "config": [None, {}, {"key": [1.5, None, "é"]}, "text", 0],
    "caller": [None, "", "192.0.2.1", "2001:db8:0::1"],
    "visits": [0, 1, 2],
}
ERRORS = IntegrityError, ObjectDoesNotExist, MultipleObjectsReturned, ValueError, DatabaseError


class Twin:
    """A model, and the instances that a program has kept. Rows are known by their names, since the keys may differ."""

    def __init__(self, model, heir):
        self.model, self.heir, self.held = model, heir, []

    def attempt(self, operation: str, seed: str) -> object:
        self.chance = random.Random(seed)
        try:
            with transaction.atomic():
                return getattr(self, operation)()
        except ERRORS as error:
            return next(kind for kind in ERRORS if isinstance(error, kind))

    def _rows(self):
        return self.model.objects.order_by("name")

    def _name(self) -> str:
        return f"row {self.chance.randrange(10**9)}"

    def _fields(self) -> list[str]:
        return self.chance.sample(sorted(VALUES), self.chance.randint(1, 3))

    def _values(self) -> dict[str, object]:
        return {name: self.chance.choice(VALUES[name]) for name in self._fields()}

    def _new(self) -> dict[str, object]:
        return {"name": self._name(), "email": self.chance.choice(VALUES["email"])} | self._values()

    def _condition(self) -> Q:
        name = self.chance.choice(["email", "token", "level", "visits"])
        values = self.chance.sample(VALUES[name], 3)
        forms = [Q(**{name: values[0]}), Q(**{name + "__in": values}), Q(**{name + "__isnull": False}), Q(parent__token=None)]
        return ~self.chance.choice(forms) if self.chance.random() < 0.3 else self.chance.choice(forms)

    def _some(self):
        first, second = self._condition(), self._condition()
        return self._rows().filter(self.chance.choice([first, first | second, first & second]))

    def _one(self, rows):
        names = list(rows.values_list("name", flat=True))
        return rows.get(name=self.chance.choice(names or [""]))

    def _stale(self):
        if not self.held:
            raise ObjectDoesNotExist
        return self.chance.choice(self.held)

    def _hold(self, row) -> None:
        self.held = [*self.held[-5:], row]

    def _changed(self):
        row = self._stale()
        for name, value in self._values().items():
            setattr(row, name, value)
        return row

    def content(self) -> list[tuple[object, ...]]:
        return list(self._rows().values_list("name", "parent__name", *VALUES))

    def create(self):
        self._hold(self.chance.choice([self.model, self.heir]).objects.create(**self._new()))

    def bulk_create(self):
        return len(self.model.objects.bulk_create([self.model(**self._new()) for _ in range(2)]))

    def update_or_create(self):
        values = self._new()
        return self.model.objects.update_or_create(email=values.pop("email"), defaults=values)[1]

    def load(self):
        rows = self.chance.choice([self._rows(), self._rows().defer(*self._fields()), self.heir.objects.order_by("name")])
        self._hold(self._one(rows))

    def refresh(self):
        row, names = self._stale(), self._fields()
        row.refresh_from_db(fields=names)
        return [getattr(row, name) for name in names]

    def save_unchanged(self):
        self._stale().save()

    def save(self):
        self._changed().save()

    def save_some_fields(self):
        self._changed().save(update_fields=self._fields())

    def bulk_update(self):
        return self.model.objects.bulk_update([self._changed() for _ in range(3)], self._fields())

    def update(self):
        return self._some().update(**self._values())

    def update_heirs(self):
        return self.heir.objects.filter(self._condition()).update(**self._values())

    def update_and_count(self):
        return self._some().update(token=self.chance.choice(VALUES["token"]), visits=F("visits") + 1)

    def adopt(self):
        return self._some().update(parent=self._one(self._rows()))

    def delete(self):
        return self._one(self._rows()).delete()[0]

    def search(self):
        rows = self._some()
        return rows.count(), rows.exists(), [(row.name, row.token) for row in rows.iterator(3)]

    def join(self):
        return [row.parent and row.parent.email for row in self._some().select_related("parent")]

    def report(self):
        rows = self._some().values("id", "name", alias=F(self.chance.choice(sorted(VALUES)))).annotate(n=Count("children"))
        return rows.count(), [(row["name"], row["alias"], row["n"]) for row in rows]

    def compute(self):
        """The only operation that may be refused."""
        name = self.chance.choice(["level", "visits"])
        rows = self._rows().annotate(alias=F(name))
        return self.chance.choice([
            lambda: list(rows.order_by("alias", "name").values_list("name")),
            lambda: sorted(rows.order_by().values_list("alias").distinct()),
            lambda: sorted(rows.order_by().values("alias").annotate(n=Count("pk")).values_list("n")),
            lambda: rows.aggregate(greatest=Max("alias")),
            lambda: rows.filter(alias__gt=0).count(),
            lambda: rows.update(**{name: F(name) + 1}),
        ])()


OPERATIONS = [name for name in vars(Twin) if not name.startswith("_") and name not in ("attempt", "content")]


class Equivalence(Sandbox):
    def test_twins_do_the_same(self):
        self.models(MODELS)
        self.make()
        self.migrate()

        seeds, self.counts = int(os.environ["SEEDS"]), Counter()
        for seed in range(seeds):
            with self.subTest(seed=seed):
                self.follow(seed)
        print(dict(self.counts))
        self.assertEqual(self.counts["rotation"], seeds)
        for event in *OPERATIONS, "refusal", "error", "rollback", "commit":
            self.assertGreater(self.counts[event], 0, event)

    def follow(self, seed: int) -> None:
        plain, secret = (Twin(self.model(name), self.model(name + "Heir")) for name in ("Plain", "Secret"))
        for twin in plain, secret:
            twin.model.objects.all().delete()

        for half in range(2):
            with ExitStack() as savepoints:
                self.walk(plain, secret, f"{seed} {half}", savepoints)
            if half == 0:  # the instances stay
                run("tae-node", "keyset", "rotate", "default", "--dir", os.environ["NODE_DIR"])
                run("tae-client", "rotate", "--db", URL)
                self.counts["rotation"] += 1
        self.table = secret.model._meta.db_table
        self.column("check")

    def walk(self, plain: Twin, secret: Twin, seed: str, savepoints: ExitStack) -> None:
        chance, opened = random.Random(seed), []
        for step in range(STEPS // 2):
            if chance.random() < 0.08:
                opened.append(savepoints.enter_context(ExitStack()))
                opened[-1].enter_context(transaction.atomic())
            elif opened and chance.random() < 0.15:
                rolls_back = chance.random() < 0.6
                transaction.set_rollback(rolls_back)
                opened.pop().close()
                self.counts["rollback" if rolls_back else "commit"] += 1

            operation = chance.choice([*OPERATIONS, "create", "load", "save"])
            where = f"{operation} in step {step} of {seed} on {connection.vendor}"
            try:
                got = secret.attempt(operation, where)
            except FieldError as refusal:
                self.assertEqual(operation, "compute", f"{where}: {refusal}")
                self.assertIn("Secret.level is encrypted, so", str(refusal))
                self.counts["refusal"] += 1
            else:
                self.assertEqual(got, plain.attempt(operation, where), where)
                self.counts["error" if got in ERRORS else operation] += 1
            self.assertEqual(secret.content(), plain.content(), where)

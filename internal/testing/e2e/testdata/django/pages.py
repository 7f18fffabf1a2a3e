"""What the stock admin, the password reset and Django REST framework do with encrypted fields, and what check says."""

import os
import re
import types
from unittest import mock

import project  # noqa: F401
from django.contrib import admin
from django.contrib.admin.models import LogEntry
from django.contrib.auth.forms import PasswordResetForm
from django.contrib.auth.models import User
from django.contrib.auth.views import PasswordResetView
from django.core import checks
from django.core.management import call_command
from django.test import Client, override_settings
from django.urls import path
from rest_framework import filters, generics, serializers
from sandbox import Sandbox

import tae_columns

ADA, BO = "ada@shop.test", "bo@shop.test"
MODELS = """
    from functools import cached_property
    class Customer(models.Model):
        name = models.CharField(max_length=20, blank=True)
        email = EncryptedEmailField(index="equal")
        level = EncryptedIntegerField(default=7, index="equal")
        note = EncryptedTextField(null=True, blank=True)
        def __str__(self):
            return self.email.upper()
    class Order(models.Model):
        customer = models.ForeignKey(Customer, models.CASCADE)
        item = models.CharField(max_length=20)
        def __str__(self):
            return f"{self.item} for {self.customer.email.upper()}"
    class Card(models.Model):
        number = EncryptedCharField(max_length=20)
        label = cached_property(lambda self: f"card {self.number}")
        def __str__(self):
            return self.label
    class Tag(models.Model):
        name = models.CharField(max_length=20)
        secret = EncryptedTextField(blank=True)
        def __str__(self):
            return self.name
"""


def setUpModule():
    call_command("migrate", verbosity=0)


class Pages(Sandbox):
    def serve(self, *patterns) -> None:
        urls = types.ModuleType("urls")
        urls.urlpatterns = list(patterns)
        self.enterContext(override_settings(ROOT_URLCONF=urls))

    def warnings(self, messages=None) -> list[str]:
        messages = checks.run_checks(tags=["urls"]) if messages is None else messages
        return [message.msg.split(".", 1)[1] for message in messages if message.id == "tae_django.W001"]

    def install(self) -> None:
        self.models(MODELS)
        self.make()
        self.migrate()


class Admin(Pages):
    def open(self, **options: dict[str, object]) -> None:
        site = admin.AdminSite()
        for name, settings in options.items():
            site.register(self.model(name), **settings)
        self.serve(path("admin/", site.urls))
        self.browser = Client()
        self.browser.force_login(User.objects.create_superuser(self.app))

    def get(self, **query: str) -> str:
        page = self.browser.get(f"/admin/{self.app}/customer/", query)
        self.assertEqual(page.status_code, 200, query)
        return page.content.decode()

    def post(self, place: str, **form: object) -> None:
        self.assertEqual(self.browser.post(f"/admin/{self.app}/{place}", form).status_code, 302, place)

    def test_the_list_searches_whole_values_and_sorts_by_plain_fields(self):
        self.install()
        self.open(Customer={"list_display": ["name", "email"], "search_fields": ["name", "email", "note", "level"], "ordering": ["email"]})
        self.rows.create(name="Lovelace", email=ADA)
        self.rows.create(name="Bo", email=BO)

        for term, count in {"love": 1, ADA: 1, "shop.test": 0}.items():
            self.assertIn(f"{count} result", self.get(q=term))
        self.assertIn("At most a whole value matches", self.get())
        self.assertEqual(re.findall(r'href="\?o=-?(\d)', self.get()), ["1"])
        page = self.get(o="-2.02.1")
        self.assertLess(page.index(">Bo<"), page.index(">Lovelace<"))

    def test_the_history_has_no_encrypted_value(self):
        self.install()
        inline = type("Orders", (admin.TabularInline,), {"model": self.model("Order")})
        self.open(Customer={"inlines": [inline]}, Order={}, Card={}, Tag={})

        def customer(initial: int, total: int, **orders: object) -> dict[str, object]:
            return {"email": ADA, "level": 1, "order_set-INITIAL_FORMS": initial, "order_set-TOTAL_FORMS": total,
                    **{f"order_set-{name[-1]}-{name[:-1]}": value for name, value in orders.items()}}

        self.post("customer/add/", **customer(0, 3, item0="pen", item1="ink", item2="pad"))
        self.post("customer/1/change/", **customer(2, 2, id0=1, item0="quill", id1=2, item1="ink", DELETE1="on"))
        self.post("order/1/change/", customer=1, item="pen")
        self.post("order/", action="delete_selected", _selected_action=[1, 3], post="yes")
        self.post("customer/1/delete/", post="yes")
        self.post("card/add/", number="4111")
        self.post("card/1/delete/", post="yes")
        self.post("tag/add/", name="public", secret="s3cret")

        history = LogEntry.objects.filter(user__username=self.app).order_by("pk")
        self.assertEqual(sorted(entry.object_repr for entry in history), [
            *["Card object (1)"] * 2, *["Customer object (1)"] * 3, *["Order object (1)"] * 2, "Order object (3)", "public"])
        messages = " ".join(entry.change_message for entry in history)
        self.assertEqual((messages.count("Order object"), "SHOP.TEST" in messages), (5, False))

    def test_check_names_filters_and_searches_that_cannot_work(self):
        self.models(MODELS)
        options = {"list_filter": ["item", "customer__email", ("customer__level", admin.AllValuesFieldListFilter)],
                   "search_fields": ["item", "customer__email", "customer__note"]}
        orders = type("Orders", (admin.ModelAdmin,), options)(self.model("Order"), admin.AdminSite())
        self.assertEqual(self.warnings(orders.check()), ["Customer.email is encrypted, so Orders cannot filter by it",
                                                         "Customer.level is encrypted, so Orders cannot filter by it",
                                                         "Customer.note is encrypted, so Orders cannot search it"])


class PasswordReset(Pages):
    def test_it_needs_an_index_that_ignores_case(self):
        user = """
            from django.contrib.auth.base_user import AbstractBaseUser
            class Customer(AbstractBaseUser):
                USERNAME_FIELD = "email"
                is_active = models.BooleanField(default=True)
                email = EncryptedEmailField(unique=True, index="equal", fold_case={})
        """
        self.serve(path("reset/", PasswordResetView.as_view()))
        for folds, warnings in (False, ["Customer.email is encrypted, so the password reset cannot search it"]), (True, []):
            self.models(user.format(folds))
            with override_settings(AUTH_USER_MODEL=f"{self.app}.Customer"):
                self.assertEqual(self.warnings(), warnings)

        self.make()
        self.migrate()
        ada = self.rows.create(email="Ada@shop.test", password="hash")
        with mock.patch("django.contrib.auth.forms.UserModel", self.model()):
            self.assertEqual(list(PasswordResetForm().get_users(ADA.upper())), [ada])


class Rest(Pages):
    def serializer(self) -> type:
        meta = type("Meta", (), {"model": self.model(), "fields": ["name", "email", "note"]})
        return type("Customers", (serializers.ModelSerializer,), {"Meta": meta})

    def serve_list(self, **options: object) -> None:
        options = {"queryset": self.rows, "serializer_class": self.serializer()} | options
        options["filter_backends"] = [filters.OrderingFilter, filters.SearchFilter]
        self.serve(path("customers/", type("List", (generics.ListCreateAPIView,), options).as_view()))

    def test_a_view_works_unless_check_names_it(self):
        self.install()
        self.serve_list(search_fields=["name", "email"])
        self.assertEqual(self.warnings(), ["Customer.email is encrypted, so List cannot order by it",
                                           "Customer.note is encrypted, so List cannot order by it",
                                           "Customer.email is encrypted, so List cannot search parts of it"])

        self.serve_list(search_fields=["name", "email__exact"], ordering_fields=["name"])
        self.assertEqual(self.warnings(), [])
        for email in ADA, BO:
            self.assertEqual(Client().post("/customers/", {"email": email}).status_code, 201)
        self.assertEqual(Client().get("/customers/", {"search": BO, "ordering": "email"}).json(), [{"name": "", "email": BO, "note": None}])

    def test_check_spares_the_fields_that_a_view_does_not_show(self):
        self.install()

        class Customers(serializers.ModelSerializer):
            level = serializers.IntegerField(write_only=True)
            email = serializers.SerializerMethodField()

            class Meta:
                model, fields, extra_kwargs = self.model(), "__all__", {"note": {"write_only": True}}

            def get_email(self, customer):
                return customer.email[0]

        self.rows.create(email=ADA)
        self.serve_list(serializer_class=Customers)
        self.assertEqual(self.warnings(), [])
        self.assertEqual(Client().get("/customers/", {"ordering": "level,email,note"}).json(), [{"id": 1, "name": "", "email": "a"}])

    def test_a_missing_agent_is_an_error_and_no_null(self):
        self.install()
        self.rows.create(email=ADA, note="s3cret")
        row, address = self.rows.defer("note").get(), os.environ["VAULT_ADDR"]
        with mock.patch.dict(os.environ):
            del os.environ["VAULT_ADDR"]
            with self.assertRaisesRegex(tae_columns.AgentError, "VAULT_ADDR is not set"):
                dict(self.serializer()(row).data)
            with override_settings(TAE_AGENT=address):
                self.assertEqual(self.serializer()(row).data["note"], "s3cret")

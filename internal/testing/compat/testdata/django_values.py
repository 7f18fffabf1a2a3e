"""Writes or reads a row of django.db whose plain values Django spells in its own way: django_values.py write|read"""

import sys
from datetime import date, datetime, time, timedelta, timezone
from ipaddress import ip_address

import django.conf
from django.db import connection

from tae_columns import Table

django.conf.settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}}, USE_TZ=True, TIME_ZONE="Asia/Tokyo"
)
django.setup()

calls = Table(connection, "calls", {"id": "int"}, ["email"])
values = {
    "day": datetime(2026, 1, 2, 23, tzinfo=timezone.utc),
    "at": date(2026, 1, 2),
    "opens": time(9, 30),
    "took": timedelta(seconds=90),
    "peer": ip_address("::ffff:192.0.2.1"),
    "tags": {"new": [1, 2]},
}
if sys.argv[1] == "write":
    calls.insert(values | {"id": 1, "email": "ada@shop.test"})
for column, value in values.items():
    print(*(row["email"] for row in calls.find(column, value)))

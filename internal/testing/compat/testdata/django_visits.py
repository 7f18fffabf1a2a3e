"""Writes or reads a row of django.db whose key Django spells in its own way: django_visits.py write|read"""

import sys
from datetime import datetime, timedelta, timezone
from uuid import UUID

import django.conf
from django.db import connection

from tae_columns import Table

django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}}, USE_TZ=True)
django.setup()

visits = Table(connection, "visits", {"id": "text", "at": "text"}, ["email"])
key = {"id": UUID(int=7), "at": datetime(2026, 1, 2, tzinfo=timezone(timedelta(hours=-5)))}
if sys.argv[1] == "write":
    visits.insert(key | {"email": "ada@shop.test"})
for column, value in key.items():
    print(*(row["email"] for row in visits.find(column, value)))

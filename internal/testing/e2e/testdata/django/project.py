"""A Django project on the database in DATABASE_URL. Run it as manage.py."""

import os
import sys
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.core.management import execute_from_command_line


def database(url: str) -> dict[str, object]:
    if url.startswith("sqlite:"):
        return {"ENGINE": "django.db.backends.sqlite3", "NAME": url.removeprefix("sqlite:"), "OPTIONS": {"timeout": 120}}
    parts = urlsplit(url)
    return {"ENGINE": "django.db.backends.postgresql", "NAME": parts.path[1:], "HOST": parts.hostname, "PORT": parts.port,
            "USER": os.environ.get("LOGIN", parts.username), "PASSWORD": "a b@/&",
            "OPTIONS": {"assume_role": os.environ["OWNER"]} if "OWNER" in os.environ else {}}


contrib = ["admin", "auth", "contenttypes", "sessions", "messages"]
settings.configure(
    DATABASES={"default": database(os.environ["DATABASE_URL"]), "archive": database(os.environ["ARCHIVE_URL"])},
    INSTALLED_APPS=[f"django.contrib.{name}" for name in contrib] + os.environ.get("APPS", "twins").split(),
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware",
                "django.contrib.messages.middleware.MessageMiddleware"],
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True, "OPTIONS": {"context_processors": [
        "django.template.context_processors.request", "django.contrib.auth.context_processors.auth",
        "django.contrib.messages.context_processors.messages"]}}],
    ROOT_URLCONF="urls", SECRET_KEY="for tests", ALLOWED_HOSTS=["testserver"], STATIC_URL="/static/",
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField", USE_TZ=True, TIME_ZONE="Asia/Tokyo",
    REST_FRAMEWORK={"DEFAULT_RENDERER_CLASSES": ["rest_framework.renderers.JSONRenderer"]},
)
django.setup()

if __name__ == "__main__":
    execute_from_command_line(sys.argv)

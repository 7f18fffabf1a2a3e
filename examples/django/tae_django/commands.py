"""Extend makemigrations and migrate. Both refuse before they change anything, and migrate resumes what has failed before."""

from collections.abc import Callable, Iterator
from functools import wraps
from typing import Any

from django.apps.registry import Apps
from django.core.management.base import CommandError
from django.core.management.commands import makemigrations, migrate
from django.db import connections, router
from django.db.backends.base.base import BaseDatabaseWrapper as Connection
from django.db.backends.utils import truncate_name
from django.db.migrations import AddField, AlterField, Migration
from django.db.migrations.loader import MigrationLoader
from django.db.migrations.operations.base import Operation
from django.db.migrations.state import ProjectState
from django.db.models.signals import post_migrate, pre_migrate

from . import columns, history, storage
from .fields import EncryptedField, is_migrating
from .operations import DecryptFirst, DropPlaintext, EncryptField


def _write_migration_files(plain: Callable[..., None]) -> Callable[..., None]:
    @wraps(plain)
    def write(command: makemigrations.Command, changes: dict[str, list[Migration]], *args: Any, **options: Any) -> None:
        loader = MigrationLoader(None, ignore_no_migrations=True)
        replaced = [loader.graph.nodes[leaf] for app in changes for leaf in loader.graph.leaf_nodes(app)] if command.update else []
        earlier = [migration for migration in history.in_order(loader) if migration not in replaced]
        added = [migration for migrations in changes.values() for migration in migrations]
        found = [change for change in history.changes(loader, earlier + added) if change.migration in added]

        if refusals := [refusal for change in found if (refusal := change.refusal())]:
            raise CommandError("\n".join(dict.fromkeys(refusals)))
        plain(command, changes, *args, **options)
        for change in found:
            for condition in _conditions(change):
                command.stderr.write(condition, command.style.WARNING)

    return write


def _conditions(change: history.Change) -> Iterator[str]:
    """Yield what migrate will demand of some databases. It accepts a new one, so these cannot be refusals."""
    old, new = change.old, change.new
    if old is None or new is None:
        return
    if change.converts():
        if not is_migrating(new.table, new.name):
            yield f"Unless its table is new, migrate will refuse {new.label}: {columns.TWO_STEPS}"
    elif isinstance(new.field, EncryptedField) and old.field.keyset_name() != new.field.keyset_name():
        yield f"Unless its table is new, migrate will refuse {new.label}: {columns.new_keyset(old.field, new.field)}"


def _handle(plain: Callable[..., None]) -> Callable[..., None]:
    @wraps(plain)
    def handle(command: migrate.Command, *args: Any, **options: Any) -> None:
        plain(command, *args, **options)
        if options.get("check_unapplied"):
            _check_finished(connections[options["database"]])

    return handle


def _check_finished(connection: Connection) -> None:
    """Fail migrate --check for the work that follows a recorded migration. A deployment that waits for it would start too early."""
    loader = MigrationLoader(connection)
    state = ProjectState(real_apps=loader.unmigrated_apps)
    for migration in _applied(loader):
        migration.mutate_state(state, preserve=False)

    try:
        _begin(connection.alias, state.apps, [])
        if fields := [str(field) for field, _ in columns.progress(connection).orders.values()]:
            raise CommandError(f"migrate has yet to finish {', '.join(fields)}")
    finally:
        connection.tae_progress = columns.Progress()


def _applied(loader: MigrationLoader) -> list[Migration]:
    return [migration for migration in history.in_order(loader) if (migration.app_label, migration.name) in loader.applied_migrations]


def _begin(using: str, apps: Apps | None = None, plan: list[tuple[Migration, bool]] | None = None, **_: object) -> None:
    connection = connections[using]
    if apps is None or plan is None or columns.progress(connection).plan is plan:  # the signal comes once for each application
        return
    progress = columns.Progress(plan)
    connection.tae_progress = progress
    try:
        _prepare(connection, progress, apps, [migration for migration, _ in plan])
    except BaseException:
        connection.tae_progress = columns.Progress()
        raise


def _prepare(connection: Connection, progress: columns.Progress, apps: Apps, planned: list[Migration]) -> None:
    fields = [field for model in apps.get_models() if model._meta.managed and router.allow_migrate_model(connection.alias, model)
              for field in model._meta.local_fields if storage.is_encrypted(field)]
    entries = {field: columns.catalog_entry(connection, field) for field in fields if columns.is_stored(connection, field)}
    progress.plain.update(columns.place(field) for field, entry in entries.items() if entry is None)

    loader = MigrationLoader(connection)
    applied = _applied(loader)
    if not progress.goes_forwards():  # so a failing command cannot block the way back
        _decrypt_first(connection, list(history.changes(loader, applied)), planned)
        return

    changes = list(history.changes(loader, applied + planned))
    _check_conversions(connection, [change for change in changes if change.migration in planned])
    progress.kept.update(place for place, origin in _origins(connection, changes).items() if isinstance(origin, EncryptField))
    done = [change for change in changes if change.migration not in planned]
    _check_drops(connection, entries, _origins(connection, done))

    reindexed = {_place(connection, change.new) for change in done if change.new and change.reindexes()}
    for field, entry in entries.items():
        if _is_unfinished(connection, field, entry, columns.place(field) in reindexed):
            columns.order(connection, field, drop=columns.is_dropped(entry) or columns.drops(connection, field))


def _place(connection: Connection, column: history.Column) -> columns.Place:
    return truncate_name(column.table, connection.ops.max_name_length()), column.name


def _check_conversions(connection: Connection, planned: list[history.Change]) -> None:
    """Refuse now what the schema editor would refuse after it has applied the earlier migrations."""
    tables = connection.introspection.table_names()
    for change in planned:
        if change.new is None or not change.converts() or not isinstance(change.operation, AlterField):
            continue
        table, column = _place(connection, change.new)
        if table in tables and not is_migrating(table, column) and columns.may_be_in_use(connection, (table, column)):
            raise CommandError(f"{change.new.label} becomes encrypted, but {columns.TWO_STEPS}")


def _origins(connection: Connection, changes: list[history.Change]) -> dict[columns.Place, Operation]:
    """Return the operations that last have made each column, encrypted it, or ordered the drop of its plaintext."""
    return {_place(connection, change.new): change.operation for change in changes
            if change.new and (change.old is None or change.converts() or isinstance(change.operation, DropPlaintext))}


def _check_drops(connection: Connection, entries: dict[EncryptedField, columns.Entry | None],
                 origins: dict[columns.Place, Operation]) -> None:
    """Refuse to drop any plaintext while a first step has failed. Its deployment has not happened, so the old version still runs."""

    def had_plain_version(field: EncryptedField) -> bool:
        origin = origins.get(columns.place(field))
        if isinstance(origin, AddField | DropPlaintext):
            return False
        # Nobody can have written to a table that still lacks its cells, unless the history is squashed, faked or missing.
        return isinstance(origin, AlterField | EncryptField) or columns.has_rows(connection, field)

    converting = {field: entry for field, entry in entries.items() if not columns.is_dropped(entry) and had_plain_version(field)}
    failed = [field for field, entry in converting.items() if entry is None or entry["state"] != "copied"]
    for field in converting if failed else ():
        if columns.drops(connection, field) and columns.may_be_in_use(connection, columns.place(field)):
            raise CommandError(f"No migrate has finished encrypting {failed[0]}. For {field}, {columns.TWO_STEPS}")


def _is_unfinished(connection: Connection, field: EncryptedField, entry: columns.Entry | None, reindexed: bool) -> bool:
    if entry is None or entry["state"] == "copying":
        return True
    # An index that no migration has changed is the operator's choice.
    if reindexed and columns.has_other_index(entry, field):
        return True
    return columns.awaits_vacuum(connection, field) if columns.is_dropped(entry) else columns.drops(connection, field)


def _decrypt_first(connection: Connection, applied: list[history.Change], planned: list[Migration]) -> None:
    """An atomic migration has encrypted its columns last. So it decrypts them first, when a failure still changes nothing."""
    for migration in planned:
        places = [_place(connection, change.new) for change in applied if change.migration == migration and change.new
                  and (change.converts() or isinstance(change.operation, DropPlaintext))]
        if places and migration.atomic:
            migration.operations = [*migration.operations, DecryptFirst(places[::-1])]


def _end(using: str, **_: object) -> None:
    connection = connections[using]
    try:
        columns.finish(connection)
    finally:
        connection.tae_progress = columns.Progress()


def install() -> None:
    makemigrations.Command.write_migration_files = _write_migration_files(makemigrations.Command.write_migration_files)
    migrate.Command.handle = _handle(migrate.Command.handle)
    pre_migrate.connect(_begin)
    post_migrate.connect(_end)

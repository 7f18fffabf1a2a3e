"""What migrations do to encrypted fields, and which of it is impossible. This reads neither a database nor rendered models."""

import copy
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from django.db import migrations, models
from django.db.migrations.loader import MigrationLoader
from django.db.migrations.operations.base import Operation
from django.db.migrations.state import ModelState, ProjectState

from . import storage
from .fields import EncryptedField
from .operations import ColumnOperation

_FieldOperation = migrations.AddField | migrations.AlterField | migrations.RemoveField | migrations.RenameField | ColumnOperation
_TableOperation = migrations.CreateModel | migrations.DeleteModel | migrations.RenameModel | migrations.AlterModelTable
_Name = tuple[str, str, str]  # of an application, a model and a field

KEEPS_FOLDING = "its index goes on ignoring case; keep fold_case=True"
NEW_KEY = "its cells are bound to the primary key, which can only become a wider integer"


class Column(NamedTuple):
    """A field at one point of the history."""

    label: str
    field: models.Field
    table: str
    name: str
    key: tuple[object, ...]  # what its cells rely on, of the primary key


class Change(NamedTuple):
    """One operation's effect on a field that is encrypted before or after it."""

    migration: migrations.Migration
    operation: Operation
    old: Column | None
    new: Column | None

    def converts(self) -> bool:
        """Report whether the operation encrypts an existing plain column."""
        return self.old is not None and not storage.is_encrypted(self.old.field)

    def reindexes(self) -> bool:
        if self.old is None or self.new is None or self.converts() or self.refusal():
            return False
        old, new = self.old.field, self.new.field
        return bool((old.index, old.fold_case) != (new.index, new.fold_case))

    def refusal(self) -> str | None:
        old, new = self.old, self.new
        if old is None or new is None or self.converts():
            return None

        reason = obstacle(old.field, old.name, new.field, new.name)
        if old.table != new.table:
            reason = new_table(old.table)
        elif old.key != new.key:
            reason = NEW_KEY
        return reason and f"{old.label} is encrypted, so {reason}"


def new_table(old_table: str) -> str:
    return f"its cells are bound to the table's name; set Meta.db_table = {old_table!r}, and make a migration of that before the rename"


def obstacle(old: EncryptedField, old_column: str, new: models.Field, new_column: str) -> str | None:
    """Return why a field cannot become another, going forwards."""
    if not isinstance(new, EncryptedField):
        return "no migration can make it plain; migrate back to before its encryption, or copy it to a new field"
    if old_column != new_column:
        return f"its cells are bound to the column's name; set db_column={old_column!r}, and make a migration of that before the rename"
    if old.column_type() != new.column_type():
        return "its type and its decimal places cannot change; copy it to a new field"
    if old.fold_case and not new.fold_case:
        return KEEPS_FOLDING
    return None


class _State(ProjectState):
    """Django renames a field by changing those that refer to it. They belong to earlier migrations, which may still have to run."""

    def rename_field(self, *args: str, **names: str) -> None:
        for model in self.models.values():
            model.fields |= {name: copy.deepcopy(field) for name, field in model.fields.items() if field.is_relation or field.primary_key}
        super().rename_field(*args, **names)

    def clone(self) -> "_State":
        return _State({name: model.clone() for name, model in self.models.items()}, self.real_apps)


def changes(loader: MigrationLoader, plan: Iterable[migrations.Migration]) -> Iterator[Change]:
    """Follow migrations, from the first one on."""
    state = _State(real_apps=loader.unmigrated_apps)
    for migration in plan:
        for operation in migration.operations:
            yield from _apply(migration, operation, state)


def _apply(migration: migrations.Migration, operation: Operation, state: ProjectState) -> Iterator[Change]:
    app = migration.app_label
    if isinstance(operation, migrations.SeparateDatabaseAndState):
        database = state.clone()
        for inner in operation.database_operations:
            yield from _apply(migration, inner, database)

    watched = _watched(app, operation, state)
    before = {_renamed(name, app, operation): column for name, column in _columns(state, watched)}
    operation.state_forwards(app, state)
    after = dict(_columns(state, watched))

    for name in before | after:
        old, new = before.get(name), after.get(name)
        is_encrypted = any(column and storage.is_encrypted(column.field) for column in (old, new))
        if is_encrypted and old != new:
            yield Change(migration, operation, old, new)


def _watched(app: str, operation: Operation, state: ProjectState) -> set[tuple[str, str]]:
    """Return the models whose encrypted columns an operation can affect."""
    if isinstance(operation, _TableOperation):
        return {(app, operation.name.lower()), (app, getattr(operation, "new_name", operation.name).lower())}
    if not isinstance(operation, _FieldOperation):
        return set()

    model = app, operation.model_name.lower()
    fields = state.models[model].fields.get(operation.name), getattr(operation, "field", None)
    if any(field and field.primary_key for field in fields):  # to which the keys of other models may refer
        return {model} | {name for name, other in state.models.items() if any(map(storage.is_encrypted, other.fields.values()))}
    return {model}


def _renamed(name: _Name, app: str, operation: Operation) -> _Name:
    if isinstance(operation, migrations.RenameModel):
        return app, operation.new_name.lower(), name[2]
    if isinstance(operation, migrations.RenameField) and name == (app, operation.model_name.lower(), operation.old_name):
        return app, name[1], operation.new_name
    return name


def _columns(state: ProjectState, watched: set[tuple[str, str]]) -> Iterator[tuple[_Name, Column]]:
    for app, model_name in sorted(watched):
        model = state.models.get((app, model_name))
        if model is None or not model.options.get("managed", True):
            continue
        table, key = model.options.get("db_table") or f"{app}_{model_name}", _key(state, model)
        for name, field in model.fields.items():
            yield (app, model_name, name), Column(f"{app}.{model.name}.{name}", field, table, _column(name, field), key)


def _column(name: str, field: models.Field) -> str:
    return field.db_column or (name + "_id" if field.is_relation else name)


def _key(state: ProjectState, model: ModelState) -> tuple[object, ...]:
    """Describe a primary key, and that to which it refers."""
    parts: list[object] = []
    for name, field in model.fields.items():
        if not field.primary_key:
            continue
        parts.append(_column(name, field))
        if not field.is_relation:
            parts.append(storage.key_kind(field))
            continue
        app, _, target = field.remote_field.model.rpartition(".")
        parent = state.models.get((app or model.app_label, target.lower()))
        if parent is not None and parent is not model:
            parts.append(_key(state, parent))
    return tuple(parts)


def in_order(loader: MigrationLoader) -> list[migrations.Migration]:
    graph = loader.graph
    names = dict.fromkeys(name for leaf in graph.leaf_nodes() for name in graph.forwards_plan(leaf))
    return [graph.nodes[name] for name in names]

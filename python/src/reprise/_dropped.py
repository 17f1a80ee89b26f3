"""Says which fields messages have, and which ones a reading drops. The host keeps runs from losing one."""

import dataclasses
from collections.abc import Callable, Collection, Iterator
from typing import Any

from ._connection import Header
from ._fields import RESULT, Reading, replayed
from ._models import ModelShape
from ._shapes import DictShape, ListShape, Shape, TupleShape, UnionShape, from_json, to_json
from ._values import Record

_MAX_DECLARED = 1024  # code may make up a name for each run

# They belong to the process, because no worker hears of a message before a run waits for it.
_declared: dict[tuple[str, str, Shape], None] = {}


def declare_message(kind: str, name: str, shape: Shape) -> None:
    if len(_declared) < _MAX_DECLARED:
        _declared[kind, name, shape] = None


def describe_messages() -> list[Header]:
    return [{"kind": kind, "name": name, "schema": _schema(shape, ())} for kind, name, shape in _declared.copy()]


def _schema(shape: Shape, outer: tuple[Shape, ...]) -> Any:
    """Returns a JSON Schema that names the fields, but not always their types."""
    if shape in outer:
        return {}
    outer = (*outer, shape)
    match shape:
        case Record():
            return {"properties": {field.stored: _schema(field.shape, outer) for field in shape.fields}}
        case ListShape():
            return {"items": _schema(shape.item, outer)}
        case TupleShape():
            return {"prefixItems": [_schema(item, outer) for item in shape.items]}
        case DictShape():
            return {"additionalProperties": _schema(shape.item, outer)}
        case UnionShape():
            return {"anyOf": [_schema(member, outer) for member in shape.members]}
        case ModelShape():
            try:
                return _without_values(shape.cls.model_json_schema())
            except Exception:  # a field has no JSON Schema
                return {"properties": {field.alias or name: {} for name, field in shape.cls.model_fields.items()}}
    return {}


def _without_values(schema: Any) -> Any:
    """Leaves out numbers, because a default such as infinity is no JSON."""
    if isinstance(schema, dict):
        return {key: _without_values(part) for key, part in schema.items()}
    if isinstance(schema, list):
        return [_without_values(part) for part in schema]
    return schema if isinstance(schema, str) else None


@dataclasses.dataclass(frozen=True, slots=True)
class _Watching(Reading):
    """Keeps each object with the fields that it has lost, by its ID. In a union, the last reading counts."""

    lost: dict[int, tuple[dict[str, Any], list[str]]] = dataclasses.field(default_factory=dict)

    def check(
        self, data: dict[str, Any], extra: Collection[str], missing: list[str], absent: list[str], has_fields: bool
    ) -> None:
        Reading.check(self, data, extra, missing, absent, has_fields)
        if keys := [key for key in extra if data[key] is not None and self.ignored.isdisjoint(("*", key.lower()))]:
            self.lost[id(data)] = data, keys
        else:
            self.lost.pop(id(data), None)


def dropped_from(shape: Shape, body: bytes) -> bytes:
    """Returns the paths of the fields that a shape drops from a message, or nothing. Raises Unfit."""
    how = _Watching(message=True, replayed=True)
    shape.load(body, how)
    return to_json(_paths(shape, from_json(body), _Watching(message=True))) if how.lost else b""


def read_result(
    shape: Shape, how: Reading, own: bool, read: Callable[[Reading], Any], data: Callable[[], Any]
) -> tuple[Any, list[list[str | int]]]:
    """Returns the value of a future, and for a result the paths of the fields that it drops. `data` gives its JSON."""
    if how != RESULT:
        return read(replayed(how)), []
    watching = _Watching(own=own, replayed=True)
    value = read(watching)
    return value, _paths(shape, data(), _Watching(own=own)) if watching.lost else []


def _paths(shape: Shape, data: Any, how: _Watching) -> list[list[str | int]]:
    shape.read(data, how)
    objects = list(_objects_in(data, []))
    paths = {id(one): path for path, one in objects}
    found = []
    for one, keys in how.lost.values():
        for key in keys:
            if id(one) in paths:
                found.append([*paths[id(one)], key])
            else:  # a model with aliases reads a copy
                found += [[*path, key] for path, other in objects if other.get(key) is one[key]]
    return found


def ignores_fields(shape: Shape) -> bool:
    return hasattr(getattr(shape, "cls", None), "__reprise_ignore__")


def _objects_in(data: Any, path: list[str | int]) -> Iterator[tuple[list[str | int], dict[str, Any]]]:
    if isinstance(data, dict):
        yield path, data
    if isinstance(data, dict | list):
        for step, item in data.items() if isinstance(data, dict) else enumerate(data):
            yield from _objects_in(item, [*path, step])

"""Converts the models of Pydantic, without importing it."""

import contextlib
import dataclasses
import functools
import sys
import types
import typing
from collections.abc import Collection, Iterator, Mapping
from datetime import datetime
from typing import Any, Literal, get_args, get_origin

from ._fields import RESULT, Reading, Unfit, becomes, changes, check_attributes, subclass, undeclared, varies
from ._shapes import DictShape, Shape, check_texts, each, finite, to_json, wrong

# The keys in a schema of Pydantic with which a value may not come back as it was written.
_HOOKS: tuple[str, ...]
_HOOKS = ("function", "post_init", "custom_init", "serialization_exclude", "serialization_exclude_if")
_HOOKS += ("to_upper", "to_lower", "strip_whitespace", "str_to_upper", "str_to_lower", "str_strip_whitespace")

_PLAIN = frozenset((str, int, float, bool, types.NoneType))


class ModelShape(Shape):
    """A model of Pydantic. It validates itself, in strict mode."""

    def __init__(self, cls: Any) -> None:
        self.cls = cls
        if not cls.__pydantic_root_model__ and cls.__pydantic_complete__ and not self._has_code:
            self.kinds = (dict,)
            fields = {n: (f.annotation, f.alias, f.metadata, f.is_required()) for n, f in cls.model_fields.items()}
            self.layout = (cls.model_config, fields)
            if cls.model_config.get("extra") != "allow" and not cls.model_computed_fields:
                self.names = {name.lower() for n, f in cls.model_fields.items() for name in (n, f.alias or n)}
                self.needs = {(f.alias or n).lower() for n, f in cls.model_fields.items() if f.is_required()}
        elif cls.__pydantic_complete__ or cls.model_rebuild(raise_errors=False):
            self._schemas  # noqa: B018  # it refuses a type early, if it can

    def tags(self) -> dict[str, set[Any]]:
        fields = self.cls.model_fields if self.layout else {}
        choices = {
            f.alias or n: get_args(f.annotation) for n, f in fields.items() if get_origin(f.annotation) is Literal
        }
        return {name: set(values) for name, values in choices.items() if all(type(v) is str for v in values)}

    @functools.cached_property
    def _schemas(self) -> list[Mapping[str, Any]]:
        schemas = list(_dicts_in(dict(self.cls.__pydantic_core_schema__)))
        if any(schema.get("now_op") == "future" for schema in schemas):
            raise TypeError(
                f"{self.cls.__name__} needs a time in the future, but a stored value is read again later; "
                "use AwareDatetime, and compare that with o.now()"
            )
        if any(schema["type"] in ("set", "frozenset") for schema in schemas):
            raise TypeError(f"{self.cls.__name__} contains a set; use a list, because a set has no order")
        return schemas

    @functools.cached_property
    def _has_code(self) -> bool:
        parts = self._schemas + [schema["config"] for schema in self._schemas if schema.get("config")]
        skips = any(part.get("init") is False for part in parts)  # Pydantic does not read such a field of a dataclass
        return any(part.get(key) for part in parts for key in _HOOKS) or skips or self._renames

    @functools.cached_property
    def _has_unions(self) -> bool:
        """Is true if neither a field nor the type in JSON selects the member of a union."""
        unions = [schema for schema in self._schemas if schema["type"] in ("union", "tagged-union")]
        untagged = [union for union in unions if not isinstance(union.get("discriminator"), str | list)]
        plain = ("bool", "int", "float", "str")
        parts = [part for union in untagged for part in _dicts_in(union["choices"])]
        keys = [part for schema in self._schemas for part in _dicts_in(schema.get("keys_schema"))]  # all become texts
        return any(part["type"] not in plain for part in parts) or any(key["type"] == "union" for key in keys)

    @functools.cached_property
    def _nested(self) -> list[type]:
        """The classes that its fields may hold. Pydantic writes an instance of a subclass as one of these."""
        found = [schema["cls"] for schema in self._schemas if schema["type"] in ("model", "dataclass")]
        recursive = any(schema["type"] == "definition-ref" for schema in self._schemas)
        return [_origin(cls) for cls in found if recursive or cls is not self.cls]

    @functools.cached_property
    def _has_factories(self) -> bool:
        return any(schema.get("default_factory") not in (None, list, dict) for schema in self._schemas)

    @functools.cached_property
    def _from_factories(self) -> set[str]:
        """The stored names of the fields, at any depth, whose default a factory makes."""
        tables = [schema["fields"] for schema in self._schemas if schema["type"] == "model-fields"]
        made = [(name, f) for table in tables for name, f in table.items() if "default_factory" in f["schema"]]
        return {field.get("serialization_alias", name) for name, field in made}

    @functools.cached_property
    def _renames(self) -> bool:
        return any(schema.get("serialization_alias") != schema.get("validation_alias") for schema in self._schemas)

    def read(self, data: Any, how: Reading) -> Any:
        if self._renames:
            data = _renamed(self.cls, data)
        value = self._validate(data)
        _check_extra(value, data, how)
        twice = how.replayed and (self._has_code or self._has_factories)
        if twice and (found := _difference(value, self._validate(data))):
            raise varies(self.cls, found[0])
        return value

    def _validate(self, data: Any) -> Any:
        body, refusal = to_json(data), sys.modules["pydantic"].ValidationError
        try:
            return self.cls.model_validate_json(body, strict=True)
        except refusal as e:
            first = e.errors()[0]
        # Behind such a validator, strict mode wants objects of Python, which JSON cannot have for a datetime.
        if any(schema.get("type") in ("function-before", "function-wrap") for schema in self._schemas):
            try:
                value = self.cls.model_validate_json(body, strict=False)
            except refusal as e:
                first = e.errors()[0]
            else:
                written = value.model_dump(mode="json", by_alias=True, round_trip=True)
                if _has_same_types(data, _renamed(self.cls, written)):
                    return value
                raise Unfit(f"a field of {self.cls.__name__} has another type, such as a text for a bool")
        unfit = Unfit(first["msg"])
        for step in reversed(first["loc"]):
            unfit.at(step)
        raise unfit

    def write(self, value: Any) -> Any:
        if not isinstance(value, self.cls):
            raise wrong(self.cls.__name__, value)
        if type(value) is not self.cls and _origin(type(value)) is not _origin(self.cls):
            raise subclass(value, self.cls, _names(value) - self.cls.model_fields.keys())
        try:
            has_none = _check_survives(value.model_dump(warnings="error"))
            data = value.model_dump(mode="json", by_alias=True, round_trip=True, warnings="error")
            if has_none or self._has_code:
                given = value.model_dump(mode="json", by_alias=True, round_trip=True, exclude_unset=True)
                _leave_out_unset(data, given, self._from_factories)
        except ValueError as e:
            raise Unfit(str(e)) from None
        doubtful = self._has_code or self._has_unions or any(map(type.__subclasses__, self._nested))
        if (doubtful or _may_lose(value)) and (found := _difference(value, self.read(data, RESULT), stored=True)):
            path, sent, got = found
            if type(sent) is type(got) and self._has_code:
                raise changes(self.cls, path)
            if _is_record(got) and isinstance(sent, type(got)):
                raise subclass(sent, type(got), _names(sent) - _names(got)).at(path)
            raise (becomes(sent, got).at(path) if self._has_unions else changes(self.cls, path))
        return data

    def zero(self) -> Any:
        return self.read({}, RESULT)


def is_model(cls: Any) -> bool:
    return isinstance(cls, type) and hasattr(cls, "model_validate_json")


def _dicts_in(schema: Any) -> Iterator[Mapping[str, Any]]:
    """Yields the parts of a schema. A table of fields is none, because its keys are the user's."""
    if isinstance(schema, dict):
        if isinstance(schema.get("type"), str):
            yield schema
            schema = {key: part for key, part in schema.items() if key not in ("metadata", "default")}
        schema = list(schema.values())
    if isinstance(schema, list | tuple):
        for part in schema:
            yield from _dicts_in(part)


def _renamed(hint: Any, data: Any) -> Any:
    """Gives each field the name under which a model reads it, if the model writes it under another."""
    if not isinstance(data, dict | list):
        return data
    if not is_model(hint):
        is_mapping = isinstance(origin := getattr(hint, "__origin__", None), type) and issubclass(origin, Mapping)
        for inner in get_args(hint):
            if is_mapping and isinstance(data, dict):
                data = {key: _renamed(inner, item) for key, item in data.items()}
            elif isinstance(origin, type) and isinstance(data, list):
                data = [_renamed(inner, item) for item in data]
            else:
                data = _renamed(inner, data)
        return data
    if hint.__pydantic_root_model__:
        return _renamed(hint.model_fields["root"].annotation, data)
    if isinstance(data, dict):
        data = dict(data)
        for name, field in hint.model_fields.items():
            written, read = field.serialization_alias or name, _read_name(name, field)
            if written in data and read not in data:
                data[read] = data.pop(written)
            if read in data:
                data[read] = _renamed(field.annotation, data[read])
    return data


def _read_name(name: str, field: Any) -> str:
    choices = getattr(field.validation_alias, "choices", [field.validation_alias])
    return next((choice for choice in choices if isinstance(choice, str)), name)


def _leave_out_unset(data: Any, given: Any, from_factories: Collection[str]) -> None:
    """Deletes each None that nobody has set. So the reader can still tell it from a None that means "erase".

    A None from a factory stays, because the reader's factory may make another value.
    """
    if isinstance(data, dict) and isinstance(given, dict):
        for key, item in list(data.items()):
            if key in given:
                _leave_out_unset(item, given[key], from_factories)
            elif item is None and key not in from_factories:
                del data[key]
    elif isinstance(data, list) and isinstance(given, list):
        for item, other in zip(data, given, strict=False):
            _leave_out_unset(item, other, from_factories)


def _has_same_types(data: Any, written: Any) -> bool:
    if isinstance(data, dict) and isinstance(written, dict):
        return all(_has_same_types(data[key], written[key]) for key in data.keys() & written.keys())
    if isinstance(data, list) and isinstance(written, list):
        return all(map(_has_same_types, data, written))
    if type(data) in (int, float) and isinstance(written, str):  # a Decimal is read from a number, too
        with contextlib.suppress(ValueError):
            return float(written) == float(str(data))
    return type(data) is type(written) or {type(data), type(written)} == {int, float}


def _origin(cls: type) -> type:
    """Returns Box for Box[int], which Pydantic makes a subclass of it."""
    return getattr(cls, "__pydantic_generic_metadata__", {}).get("origin") or cls


def _is_record(value: Any) -> bool:
    return is_model(type(value)) or dataclasses.is_dataclass(value)


def _names(record: Any) -> set[str]:
    return set(_members_by_field(record.__class__))


@functools.cache
def _members_by_field(cls: Any) -> dict[str, frozenset[Any]]:
    """Returns each field of a model or a dataclass, with the classes that the unions in its type name."""
    return {name: frozenset(_members(hint, False, ())) for name, hint in _field_hints(cls).items()}


def _field_hints(cls: Any) -> dict[str, Any]:
    if is_model(cls):
        return {name: field.annotation for name, field in cls.model_fields.items()}
    return {field.name: _hints(cls).get(field.name) for field in dataclasses.fields(cls)}


def _hints(cls: Any) -> dict[str, Any]:
    with contextlib.suppress(NameError):  # Pydantic also finds local names
        return typing.get_type_hints(cls)
    return {}


def _members(hint: Any, in_union: bool, outer: tuple[Any, ...]) -> Iterator[type]:
    origin, parts = get_origin(hint) or hint, get_args(hint)
    if origin in (typing.Union, types.UnionType):
        in_union = in_union or len(parts) - (types.NoneType in parts) > 1
    elif origin is Literal:
        parts = tuple(map(type, parts))
    elif hasattr(origin, "__required_keys__"):
        parts += tuple(_hints(origin).values())
    elif type(origin).__name__ == "TypeAliasType":
        parts += (origin.__value__,)
    elif in_union and isinstance(origin, type):
        yield origin
    if hint not in outer:
        for part in parts:
            yield from _members(part, in_union, (*outer, hint))


def check_plain(value: Any) -> None:
    """Refuses a part, such as a Decimal, that a reader of the type Any would get as a text or a number."""
    if type(value) in _PLAIN or isinstance(value, str | int | float):
        return
    if isinstance(value, list | tuple):
        each(check_plain, value)
    elif isinstance(value, Mapping):
        DictShape.convert(value, _check_plain_key, check_plain)
    elif _is_record(value):
        check_plain({name: getattr(value, name) for name in _members_by_field(value.__class__)} | _extra(value))
    else:
        name = type(value).__name__
        raise Unfit(f"this {name} would not arrive as {name}, because Any keeps only JSON; declare its type")


def _check_plain_key(key: Any) -> None:
    if not isinstance(key, str):
        raise wrong("str", key)


def _extra(record: Any) -> dict[str, Any]:
    return getattr(record, "__pydantic_extra__", None) or {}


def _is_json(value: Any) -> bool:
    if type(value) is dict:
        return all(type(key) is str and (type(item) in _PLAIN or _is_json(item)) for key, item in value.items())
    return all(map(_is_json, value)) if type(value) is list else type(value) in _PLAIN


def _may_lose(value: Any) -> bool:
    """Reports whether a record has an undeclared attribute, or more than JSON where its type allows anything."""
    cls = value.__class__
    if cls in _PLAIN:
        return False
    if (plan := _open_fields(cls)) is None:
        items = value.values() if isinstance(value, Mapping) else value
        return isinstance(items, Collection) and not isinstance(items, str | bytes) and any(map(_may_lose, items))
    names, checks, has_extra = plan
    if not names.issuperset(getattr(value, "__dict__", ())) and undeclared(value, names):
        return True
    for name, is_untyped in checks:
        if not _is_json(getattr(value, name)) if is_untyped else _may_lose(getattr(value, name)):
            return True
    return has_extra and not _is_json(_extra(value))


@functools.cache
def _open_fields(cls: Any) -> tuple[frozenset[str], list[tuple[str, bool]], bool] | None:
    """Returns the fields of a record, those that may hold anything (True) or records, and whether it allows extras."""
    if not is_model(cls) and not dataclasses.is_dataclass(cls):
        return None
    checks = []
    for name, hint in _field_hints(cls).items():
        leaves = list(_leaves(hint, ()))
        if Any in leaves or any(is_model(leaf) or dataclasses.is_dataclass(leaf) for leaf in leaves):
            checks.append((name, Any in leaves))
    return frozenset(_field_hints(cls)), checks, is_model(cls) and cls.model_config.get("extra") == "allow"


def _leaves(hint: Any, outer: tuple[Any, ...]) -> Iterator[Any]:
    """Yields the classes in a hint, without those inside records. Any stands for each part that has no class."""
    origin, parts = get_origin(hint) or hint, get_args(hint)
    if hint in outer or hint is ... or origin is Literal:
        return
    if origin is typing.Annotated:
        parts = parts[:1]
    elif hasattr(origin, "__required_keys__"):
        parts = tuple(_hints(origin).values()) or (Any,)
    elif type(origin).__name__ == "TypeAliasType":
        parts = (origin.__value__,)
    elif not parts or dataclasses.is_dataclass(origin):
        has_class = isinstance(origin, type) and origin is not object
        bare = has_class and issubclass(origin, Collection) and not issubclass(origin, str | bytes)
        yield origin if has_class and not bare else Any
    for part in parts:
        yield from _leaves(part, (*outer, hint))


def _is_same_moment(one: Any, other: Any) -> bool:
    """In the hour that a zone repeats, a time is equal to no time of another zone."""
    return isinstance(one, datetime) and isinstance(other, datetime) and one.isoformat() == other.isoformat()


def _difference(
    one: Any, other: Any, members: frozenset[Any] = frozenset(), stored: bool = False
) -> tuple[str, Any, Any] | None:
    """Returns the path of the first part in which two values differ, and that part of each.

    An instance of one of the `members` of a union must keep its class. If `other` is the `stored` copy of `one`,
    an attribute that it has lost raises Unfit, and so does a class that Any has lost.
    """
    pairs: list[tuple[Any, Any, Any, frozenset[Any]]]
    if type(one) is type(other) and type(one) in _PLAIN:
        return None if one == other else ("", one, other)
    if _is_record(one) and _is_record(other):
        if _origin(type(one)) is not _origin(type(other)):
            return "", one, other
        fields = _members_by_field(one.__class__)
        pairs = [(name, getattr(one, name), getattr(other, name, None), inner) for name, inner in fields.items()]
        if stored:
            check_attributes(one, other, fields)
            pairs += [(name, item, _extra(other).get(name), frozenset()) for name, item in _extra(one).items()]
    elif type(one) in members and not isinstance(other, type(one)):
        return "", one, other
    elif isinstance(one, dict) and isinstance(other, dict) and one.keys() == other.keys():
        pairs = [(key, item, other[key], members) for key, item in one.items()]
    elif isinstance(one, list | tuple) and isinstance(other, list | tuple) and len(one) == len(other):
        pairs = [(i, item, other[i], members) for i, item in enumerate(one)]
    elif isinstance(one, dict) and any(type(key) in members and key not in other for key in one):
        return "", one, other
    else:  # a field of the type Any comes back as plain JSON
        if one == other or _is_same_moment(one, other):
            return None
        plain = sys.modules["pydantic_core"].to_jsonable_python(one, fallback=repr)
        _leave_out_unset(plain, other, ())
        if plain != other:
            return "", one, other
        if stored:
            check_plain(one)
        return None
    for name, a, b, inner in pairs:
        try:
            found = _difference(a, b, inner, stored)
        except Unfit as e:
            raise e.at(name if type(name) is int else str(name)) from None
        if found:
            return f"{name}.{found[0]}".rstrip("."), found[1], found[2]
    return None


def _check_extra(value: Any, data: Any, how: Reading) -> None:
    """Applies the rules for extra fields, which a model drops in silence unless it says what to do with them."""
    pairs: Any = ()
    cls: Any = type(value)
    if is_model(cls) and cls.__pydantic_root_model__:
        pairs = [(value.root, data)]
    elif is_model(cls) and isinstance(data, dict):
        how = how.inside(cls)
        names = {n: n for n in cls.model_fields} | {f.alias: n for n, f in cls.model_fields.items() if f.alias}
        names |= {_read_name(n, f): n for n, f in cls.model_fields.items()}
        if "extra" not in cls.model_config:
            extra = [k for k in data if k not in names and k not in cls.model_computed_fields]
            how.check(data, extra, [], [n for n in cls.model_fields if n not in value.model_fields_set], bool(names))
        pairs = [(getattr(value, names[key]), item) for key, item in data.items() if key in names]
    elif isinstance(value, list | tuple) and isinstance(data, list):
        pairs = zip(value, data, strict=False)
    elif isinstance(value, dict) and isinstance(data, dict):
        pairs = zip(value.values(), data.values(), strict=False)
    for inner, item in pairs:
        if isinstance(item, dict | list):
            _check_extra(inner, item, how)


def _check_survives(value: Any) -> bool:
    """Refuses what Pydantic would write as null, as stars, or under another key. Returns whether it may have a null."""
    has_none = False
    if isinstance(value, float):
        finite(value)
    elif isinstance(value, dict):
        for key, item in value.items():
            if type(key) is str and not key.isascii():
                check_texts(key)
            if item is None or (type(item) not in (str, int, bool) and _check_survives(item)):
                has_none = True
    elif isinstance(value, list | tuple):
        for item in value:
            has_none |= _check_survives(item)
    elif hasattr(value, "get_secret_value"):
        raise Unfit(f"a {type(value).__name__} would be stored as stars")
    else:
        return type(value) not in (str, int, bool)
    return has_none

"""Converts the models of Pydantic, without importing it."""

import contextlib
import functools
import sys
from collections.abc import Iterator, Mapping
from typing import Any, get_args

from ._fields import RESULT, Reading, Unfit, changes, varies
from ._shapes import Shape, finite, to_json, wrong

# The keys in a schema of Pydantic with which a value may not come back as it was written.
_HOOKS: tuple[str, ...]
_HOOKS = ("function", "post_init", "custom_init", "serialization_exclude", "serialization_exclude_if")
_HOOKS += ("to_upper", "to_lower", "strip_whitespace", "str_to_upper", "str_to_lower", "str_strip_whitespace")


class ModelShape(Shape):
    """A model of Pydantic. It validates itself, in strict mode."""

    def __init__(self, cls: Any) -> None:
        self.cls = cls
        if cls.__pydantic_complete__:
            self._schemas  # noqa: B018  # it refuses a type early, if it can

    @functools.cached_property
    def _schemas(self) -> list[Mapping[str, Any]]:
        schemas = list(_dicts_in(dict(self.cls.__pydantic_core_schema__)))
        if any(schema.get("now_op") == "future" for schema in schemas):
            raise TypeError(
                f"{self.cls.__name__} needs a time in the future, but a stored value is read again later; "
                "use AwareDatetime, and compare that with o.now()"
            )
        return schemas

    @functools.cached_property
    def _has_code(self) -> bool:
        parts = self._schemas + [schema["config"] for schema in self._schemas if schema.get("config")]
        return any(part.get(key) for part in parts for key in _HOOKS) or self._renames

    @functools.cached_property
    def _has_factories(self) -> bool:
        return any(schema.get("default_factory") not in (None, list, dict) for schema in self._schemas)

    @functools.cached_property
    def _renames(self) -> bool:
        return any(schema.get("serialization_alias") != schema.get("validation_alias") for schema in self._schemas)

    def read(self, data: Any, how: Reading) -> Any:
        if self._renames:
            data = _renamed(self.cls, data)
        value = self._validate(data)
        _check_extra(value, data, how)
        twice = how.replayed and (self._has_code or self._has_factories)
        if twice and (field := _difference(value, self._validate(data))) is not None:
            raise varies(self.cls, field)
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
        if lost := type(value).model_fields.keys() - self.cls.model_fields.keys():
            raise Unfit(f"{self.cls.__name__} has no field {min(lost)!r}, so that would be lost")
        try:
            _check_survives(value.model_dump(warnings="error"))
            data = value.model_dump(mode="json", by_alias=True, round_trip=True, warnings="error")
            _leave_out_unset(data, value.model_dump(mode="json", by_alias=True, round_trip=True, exclude_unset=True))
        except ValueError as e:
            raise Unfit(str(e)) from None
        if self._has_code and (field := _difference(value, self.read(data, RESULT))) is not None:
            raise changes(self.cls, field)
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


def _leave_out_unset(data: Any, given: Any) -> None:
    """Deletes each None that nobody has set. So the reader can still tell it from a None that means "erase"."""
    if isinstance(data, dict) and isinstance(given, dict):
        for key, item in list(data.items()):
            if key in given:
                _leave_out_unset(item, given[key])
            elif item is None:
                del data[key]
    elif isinstance(data, list) and isinstance(given, list):
        for pair in zip(data, given, strict=False):
            _leave_out_unset(*pair)


def _has_same_types(data: Any, written: Any) -> bool:
    if isinstance(data, dict) and isinstance(written, dict):
        return all(_has_same_types(data[key], written[key]) for key in data.keys() & written.keys())
    if isinstance(data, list) and isinstance(written, list):
        return all(map(_has_same_types, data, written))
    if type(data) in (int, float) and isinstance(written, str):  # a Decimal is read from a number, too
        with contextlib.suppress(ValueError):
            return float(written) == float(str(data))
    return type(data) is type(written) or {type(data), type(written)} == {int, float}


def _difference(one: Any, other: Any) -> str | None:
    """Returns the first field in which two values differ, or an empty text if they do as a whole."""
    pairs: list[tuple[Any, Any, Any]]
    if is_model(type(one)) and is_model(type(other)):
        pairs = [(name, getattr(one, name), getattr(other, name, None)) for name in type(one).model_fields]
    elif isinstance(one, dict) and isinstance(other, dict) and one.keys() == other.keys():
        pairs = [(key, item, other[key]) for key, item in one.items()]
    elif isinstance(one, list | tuple) and isinstance(other, list | tuple) and len(one) == len(other):
        pairs = list(zip(range(len(one)), one, other, strict=True))
    else:  # a field of the type Any comes back as plain JSON
        if one == other:
            return None
        plain = sys.modules["pydantic_core"].to_jsonable_python(one, fallback=repr)
        _leave_out_unset(plain, other)
        return None if plain == other else ""
    for name, a, b in pairs:
        if (inner := _difference(a, b)) is not None:
            return f"{name}.{inner}".rstrip(".")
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


def _check_survives(value: Any) -> None:
    """Refuses what Pydantic would write as null or as stars."""
    if isinstance(value, float):
        finite(value)
    elif isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            _check_survives(item)
    elif hasattr(value, "get_secret_value"):
        raise Unfit(f"a {type(value).__name__} would be stored as stars")

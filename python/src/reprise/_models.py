"""Converts the models of Pydantic, without importing it."""

import sys
from typing import Any

from ._fields import RESULT, Reading, Unfit
from ._shapes import Shape, finite, to_json, wrong


class ModelShape(Shape):
    """A model of Pydantic. It validates itself, in strict mode."""

    def __init__(self, cls: Any) -> None:
        self.cls = cls

    def read(self, data: Any, how: Reading) -> Any:
        try:
            value = self.cls.model_validate_json(to_json(data), strict=True)
        except sys.modules["pydantic"].ValidationError as e:
            first = e.errors()[0]
            unfit = Unfit(first["msg"])
            for step in reversed(first["loc"]):
                unfit.at(step)
            raise unfit from None
        _check_extra(value, data, how)
        return value

    def write(self, value: Any) -> Any:
        if not isinstance(value, self.cls):
            raise wrong(self.cls.__name__, value)
        if lost := type(value).model_fields.keys() - self.cls.model_fields.keys():
            raise Unfit(f"{self.cls.__name__} has no field {min(lost)!r}, so that would be lost")
        try:
            _check_survives(value.model_dump(warnings="error"))
            return value.model_dump(mode="json", by_alias=True, round_trip=True, warnings="error")
        except ValueError as e:
            raise Unfit(str(e)) from None

    def zero(self) -> Any:
        return self.read({}, RESULT)


def is_model(cls: Any) -> bool:
    return isinstance(cls, type) and hasattr(cls, "model_validate_json")


def _check_extra(value: Any, data: Any, how: Reading) -> None:
    """Applies the rules for extra fields, which a model drops in silence unless it says what to do with them."""
    pairs: Any = ()
    cls: Any = type(value)
    if is_model(cls) and cls.__pydantic_root_model__:
        pairs = [(value.root, data)]
    elif is_model(cls) and isinstance(data, dict):
        how = how.inside(cls)
        names = {n: n for n in cls.model_fields} | {f.alias: n for n, f in cls.model_fields.items() if f.alias}
        names |= {f.validation_alias: n for n, f in cls.model_fields.items() if isinstance(f.validation_alias, str)}
        if "extra" not in cls.model_config:
            how.check(data, [k for k in data if k not in names and k not in cls.model_computed_fields], [], bool(names))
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

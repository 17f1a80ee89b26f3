"""Finds the shape of a type hint, and converts records."""

import copy
import dataclasses
import enum
import inspect
import threading
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Annotated, Any, Literal, TypeVar, get_args, get_origin

from ._fields import RESULT, Named, Reading, Unfit, changes, check_attributes, subclass, undeclared, varies
from ._models import ModelShape, check_plain, is_model
from ._shapes import (
    SIMPLE,
    ChoiceShape,
    DictShape,
    ListShape,
    Shape,
    TupleShape,
    UnionShape,
    as_stored,
    each,
    same,
    union_of,
    wrong,
)


class _Anything(Shape):
    takes_null = optional = True

    def __init__(self, untyped: bool) -> None:
        self._untyped = untyped  # the reader has no type with which it could restore a class
        self._dict = DictShape(SIMPLE[str], self)

    def read(self, data: Any, how: Reading) -> Any:
        return data

    def write(self, value: Any) -> Any:
        if value is None or type(value) in (str, int, bool):
            return value
        if isinstance(value, list | tuple):
            return each(self.write, value)
        if isinstance(value, Mapping):
            return self._dict.write(value)
        try:
            data = shape_of(type(value)).write(value)
        except TypeError as e:
            raise Unfit(str(e)) from None
        if self._untyped:
            check_plain(value)
        return data

    def zero(self) -> None:
        return None


ANYTHING = _Anything(untyped=False)  # for a log, a status, a request, and a progress, which is read with its type
_shapes = SIMPLE | {Any: _Anything(untyped=True)}


@dataclasses.dataclass(frozen=True, slots=True)
class _Field:
    name: str
    stored: str
    shape: Shape
    has_default: bool


class Record(Shape):
    """A dataclass, a TypedDict, or the data of an error. The last two are read into a dict."""

    kinds = (dict,)

    def __init__(self, cls: type) -> None:
        self.cls = cls
        self.is_dict = issubclass(cls, dict | BaseException)
        self.fields: list[_Field] = []
        self.by_key: dict[str, _Field] = {}
        self.attributes: set[str] = set()  # the names of the fields in Python
        self.late: set[str] = set()  # the fields that __init__ does not take
        self.factories = False  # a default may differ each time
        self.has_code = False  # the class runs code of its own when it is made

    def declare(self, variables: dict[Any, Any]) -> "Record":
        """Finds the fields. That is a step of its own, because a type may contain itself."""
        hints = hints_of(self.cls)
        if dataclasses.is_dataclass(self.cls):
            found = dataclasses.fields(self.cls)
            absent = dataclasses.MISSING
            defaults = {f.name: f.default is not absent or f.default_factory is not absent for f in found}
            self.late = {f.name for f in found if not f.init}
            self.factories = any(f.default_factory not in (absent, list, dict) for f in found)
            code = getattr(inspect.getattr_static(self.cls, "__init__"), "__code__", None)
            written = code is None or code.co_filename.startswith("<")  # by dataclasses
            self.has_code = not self.is_dict and (
                hasattr(self.cls, "__post_init__") or hasattr(self.cls, "__pydantic_validator__") or not written
            )
        elif issubclass(self.cls, dict):
            optional = getattr(self.cls, "__optional_keys__", ())
            marks = {name: get_origin(hint) for name, hint in hints.items()}
            defaults = {
                name: mark is typing.NotRequired or (name in optional and mark is not typing.Required)
                for name, mark in marks.items()
            }
        else:
            own = [n for n, hint in hints.items() if not n.startswith("_") and get_origin(hint) is not typing.ClassVar]
            defaults = {name: hasattr(self.cls, name) for name in own}
        for name, has_default in defaults.items():
            hint = hints[name]
            if get_origin(hint) in (typing.Required, typing.NotRequired):
                hint = get_args(hint)[0]
            stored = next((m.name for m in getattr(hint, "__metadata__", ()) if isinstance(m, Named)), name)
            try:
                self.fields.append(_Field(name, stored, shape_of(_substitute(hint, variables)), has_default))
            except TypeError as e:
                raise TypeError(f"{self.cls.__name__}.{name}: {e}") from None
        self.attributes = set(defaults)
        # Like Go, a reader takes a name in any case.
        self.by_key = {f.stored.lower(): f for f in self.fields} | {f.stored: f for f in self.fields}
        self.names = {f.stored.lower() for f in self.fields}
        self.needs = {f.stored.lower() for f in self.fields if not f.has_default and not f.shape.optional}
        if not self.is_dict and not self.has_code:
            self.layout = (Record, {(f.stored, f.shape, f.has_default) for f in self.fields})
        return self

    def tags(self) -> dict[str, set[Any]]:
        written = [f for f in self.fields if not (self.is_dict and f.has_default)]
        choices = {f.stored: f.shape for f in written if isinstance(f.shape, ChoiceShape) and not f.shape.optional}
        return {name: set(shape.stored.values()) for name, shape in choices.items()}

    def read(self, data: Any, how: Reading) -> Any:
        if type(data) is not dict:
            raise wrong(self.cls.__name__, data)
        if how.replayed and not self.is_dict and (self.has_code or self.factories):
            again = copy.deepcopy(data)  # the class may change what it gets
            value = self._read(data, how)
            if field := self._difference(value, self._read(again, dataclasses.replace(how, replayed=False))):
                raise varies(self.cls, field)
            return value
        return self._read(data, how)

    def _difference(self, one: Any, other: Any) -> str:
        """Returns the first field in which two values differ."""
        for field in self.fields:
            a, b = getattr(one, field.name), getattr(other, field.name)
            if a != b and field.shape.write(a) != field.shape.write(b):
                return field.name
        return ""

    def _read(self, data: dict[str, Any], how: Reading) -> Any:
        how = how.inside(self.cls)
        values, extra = {}, []
        for key, item in data.items():
            field = self.by_key.get(key) or self.by_key.get(key.lower())
            if field is None or (key != field.stored and field.stored in data):
                extra.append(key)
            elif item is not None or field.shape.takes_null:
                try:
                    values[field.name] = _read_field(field, item, how)
                except Unfit as e:
                    raise e.at(key) from None
        if extra or len(values) < len(self.fields):
            absent = [f for f in self.fields if f.name not in values]
            lacking = [f for f in absent if not f.has_default]
            missing = [f.stored for f in lacking if not f.shape.optional]
            how.check(data, extra, missing, [f.stored for f in absent], bool(self.fields))
            values |= {field.name: None for field in lacking}
        return values if self.is_dict else self._make(values)

    def _make(self, values: dict[str, Any]) -> Any:
        late = {name: values.pop(name) for name in self.late if name in values}
        try:
            made = self.cls(**values)
        except ValueError as e:
            raise Unfit(f"{self.cls.__name__} refuses it: {e}") from None
        for name, value in late.items():
            object.__setattr__(made, name, value)
        return made

    def write(self, value: Any) -> Any:
        if not isinstance(value, dict if self.is_dict else self.cls):
            raise wrong(self.cls.__name__, value)
        whole = value
        if not self.is_dict:
            if type(value) is not self.cls:
                raise subclass(value, self.cls, {f.name for f in _fields_of(value)} - self.attributes)
            value = {f.name: getattr(value, f.name) for f in self.fields}
        elif unknown := typing.cast(dict[Any, Any], value).keys() - self.attributes:
            raise Unfit(f"{self.cls.__name__} has no field {min(map(str, unknown))!r}, so that would be lost")
        data = {}
        for field in self.fields:
            try:
                if field.name in value:
                    data[field.stored] = field.shape.write(value[field.name])
                elif not field.has_default:
                    raise Unfit("it is missing")
            except Unfit as e:
                raise e.at(field.name) from None
        has_more = not self.attributes.issuperset(getattr(whole, "__dict__", ())) and not self.is_dict
        if self.has_code or (has_more and undeclared(whole, self.attributes)):
            got = self._read(as_stored(data), RESULT)
            if changed := self._difference(whole, got):
                raise changes(self.cls, changed)
            check_attributes(whole, got, self.attributes)
        return data

    def zero(self) -> Any:
        values = {}
        for field in self.fields:
            try:
                if not field.has_default:
                    values[field.name] = field.shape.zero()
            except Unfit as e:
                raise e.at(field.name) from None
        return values if self.is_dict else self._make(values)


_fields_of: Callable[[Any], Sequence[dataclasses.Field[Any]]] = dataclasses.fields


def _read_field(field: _Field, item: Any, how: Reading) -> Any:
    return field.shape.zero() if item is None else field.shape.read(item, how)


def hints_of(owner: Any) -> dict[str, Any]:
    try:
        itself = {owner.__name__: owner} if isinstance(owner, type) else None
        return typing.get_type_hints(owner, localns=itself, include_extras=True)
    except NameError as e:
        raise TypeError(f"read the type hints of {owner.__qualname__}: {e}; define it earlier in the module") from None


def _substitute(hint: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(hint, TypeVar):
        return variables.get(hint, hint)
    open_ones = getattr(hint, "__parameters__", ()) if get_origin(hint) else ()
    return hint[tuple(variables.get(v, v) for v in open_ones)] if open_ones else hint


_declaring = threading.RLock()  # guards _unfinished, and writes to _shapes
_unfinished: dict[Any, Shape] = {}


def shape_of(hint: Any) -> Shape:
    """Returns the shape of a type hint, or raises TypeError if JSON cannot keep its values."""
    # Unions are equal whatever their order, but the order decides which member reads a value.
    key = hint if hint is None or isinstance(hint, type) else (repr(hint), _classes(hint))
    if known := _shapes.get(key):
        return known
    with _declaring:
        if key in _unfinished:
            return _unfinished[key]
        outermost = not _unfinished
        try:
            shape = _unfinished[key] = _declare(hint, key)
            if outermost:
                _shapes.update(_unfinished)
            return shape
        finally:
            if outermost:
                _unfinished.clear()


def _classes(hint: Any) -> tuple[Any, ...]:
    """Tells apart hints with different classes of the same name."""
    if isinstance(hint, type) or not get_args(hint):
        return (hint if isinstance(hint, type) else type(hint),)
    return (get_origin(hint), *map(_classes, get_args(hint)))


def _declare(hint: Any, key: Any) -> Shape:
    origin, args = get_origin(hint) or hint, get_args(hint)
    if origin in (Annotated, typing.Final):
        return shape_of(args[0])
    if hasattr(hint, "__supertype__"):  # NewType
        return shape_of(hint.__supertype__)
    if type(origin).__name__ == "TypeAliasType":
        alias = _unfinished[key] = UnionShape([])
        inner = shape_of(_substitute(origin.__value__, dict(zip(origin.__type_params__, args, strict=False))))
        alias.members, alias.optional, alias.takes_null = [inner], inner.optional, inner.takes_null
        return inner
    if origin is Literal:
        return ChoiceShape(args)
    if origin in (typing.Union, types.UnionType):
        return union_of([(member, shape_of(member)) for member in args])
    if origin in (list, Sequence, tuple, dict, Mapping):
        if not args:
            raise TypeError(f"{origin.__name__} needs the type of its items; use Any to allow all")
        if origin in (dict, Mapping):
            return DictShape(shape_of(args[0]), shape_of(args[1]))
        if origin is tuple and args[-1] is not ...:
            return TupleShape([shape_of(item) for item in args])
        return ListShape(shape_of(args[0]), tuple if origin is tuple else same)
    if isinstance(origin, type):
        if issubclass(origin, enum.Enum):
            return ChoiceShape(list(origin))
        if is_model(origin):
            return ModelShape(origin)
        if dataclasses.is_dataclass(origin) or hasattr(origin, "__required_keys__"):
            record = _unfinished[key] = Record(origin)
            return record.declare(dict(zip(getattr(origin, "__parameters__", ()), args, strict=False)))
    advice = "a list, because a set has no order" if origin in (set, frozenset) else "a dataclass, a TypedDict or Any"
    raise TypeError(f"{getattr(hint, '__name__', hint)} cannot be stored as JSON; use {advice}")

"""Converts simple values and collections to and from JSON, strictly."""

import base64
import contextlib
import dataclasses
import enum
import functools
import itertools
import json
import math
import types
from collections.abc import Callable, Mapping, Sequence, Set
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any, NoReturn
from uuid import UUID

from ._fields import RESULT, TELL_APART, Reading, Unfit, becomes


class Blob(str):
    """The name of a file that the cluster stores. A client reads and writes the content."""

    __slots__ = ()

    @property
    def size(self) -> int:
        return int(self.rpartition("-")[2])

    @classmethod
    def __get_pydantic_core_schema__(cls, source: Any, handler: Any) -> Any:
        return {"type": "function-after", "function": {"type": "no-info", "function": cls}, "schema": handler(str)}


def _refuse_constant(name: str) -> NoReturn:
    raise Unfit(f"{name} is not a number of JSON")


_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode
_decode = json.JSONDecoder(parse_constant=_refuse_constant).decode


def to_json(data: Any) -> bytes:
    try:
        return _encode(data).encode()
    except (ValueError, RecursionError) as e:
        if isinstance(e, UnicodeError):
            check_texts(data)
        raise Unfit(f"it cannot be written as JSON: {e}") from None


def check_texts(data: Any) -> None:
    """Refuses a text that is not UTF-8, and names its place. It is too slow for the common path."""
    if isinstance(data, str) and data.encode(errors="replace").decode() != data:
        raise Unfit("the text is not UTF-8; store such a file name as bytes, with os.fsencode")
    if isinstance(data, list | tuple):
        each(check_texts, data)
    elif isinstance(data, dict):
        DictShape.convert(data, check_texts, check_texts)


def from_json(body: bytes) -> Any:
    try:
        return _decode(body.decode()) if body else None
    except (ValueError, RecursionError) as e:
        raise Unfit(f"it is not JSON: {e}") from None


def as_stored(data: Any) -> Any:
    """Returns a copy of what a shape has written, as a reader will get it."""
    return from_json(to_json(data))


def wrong(expected: str, value: Any) -> Unfit:
    # The value stays out of the message, which is not encrypted everywhere.
    return Unfit(f"expected {expected}, got {'None' if value is None else type(value).__name__}")


class Shape:
    """Converts between the values of one type and plain JSON data. Both directions raise Unfit."""

    takes_null = False
    optional = False  # the value may be absent
    kinds: tuple[type, ...] = (bool, int, float, str, list, dict)  # of the JSON that it may read
    layout: Any = None  # two classes with equal layouts read the same JSON; None if that is unknown
    names: Set[str] = frozenset()  # of all fields that a class may write, in lower case; empty if that is unknown
    needs: Set[str] = frozenset()  # those without which it reads nothing

    def tags(self) -> dict[str, set[Any]]:
        """Returns the stored values of each field that has only a few, as a Literal has."""
        return {}

    def read(self, data: Any, how: Reading) -> Any:
        raise NotImplementedError

    def write(self, value: Any) -> Any:
        raise NotImplementedError

    def zero(self) -> Any:
        """Returns the first state of an entity, and the value of a null that fits."""
        raise Unfit("its type has no zero value")

    def load(self, body: bytes, how: Reading) -> Any:
        if not body and not self.optional:
            if how.message:
                with contextlib.suppress(Unfit):
                    return self.read({}, how)
            raise Unfit("there is no value")
        try:
            return self.read(from_json(body), how)
        except RecursionError:
            raise Unfit("it is nested too deeply") from None

    def dump(self, value: Any) -> bytes:
        try:
            return to_json(self.write(value))
        except RecursionError:
            raise Unfit("it contains itself, or is nested too deeply") from None


class _Nothing(Shape):
    takes_null = optional = True

    def read(self, data: Any, how: Reading) -> None:
        self.write(None if data == {} and not how.exact else data)

    def write(self, value: Any) -> None:
        if value is not None:
            raise wrong("None", value)

    def zero(self) -> None:
        return None

    def dump(self, value: Any) -> bytes:
        self.write(value)
        return b""


class ScalarShape(Shape):
    def __init__(
        self,
        own: tuple[type, ...],
        stored: tuple[type, ...],
        parse: Callable[[Any], Any],
        show: Callable[[Any], Any],
        zero: Any = None,
    ) -> None:
        self.own, self.stored, self.parse, self.show, self._zero = own, stored, parse, show, zero
        self.kinds = stored

    def read(self, data: Any, how: Reading) -> Any:
        if type(data) not in self.stored or (how.exact and self.own[0] is float and type(data) is int):
            unfit = wrong(self.own[0].__name__, data)
            if str in self.stored and self.own[0] is not str:
                raise Unfit(f"{unfit.reason}; send it as a JSON text, in double quotes")
            raise Unfit(f"{unfit.reason}; send it as whole nanoseconds") if self.own[0] is timedelta else unfit
        try:
            return self.parse(data)
        except Unfit:
            raise
        except (ValueError, ArithmeticError):
            raise Unfit(f"it is not a valid {self.own[0].__name__}") from None

    def write(self, value: Any) -> Any:
        # To isinstance, True is an int and a datetime is a date.
        if not isinstance(value, self.own) or (type(value) in (bool, datetime) and type(value) not in self.own):
            raise wrong(self.own[0].__name__, value)
        return self.show(value)

    def zero(self) -> Any:
        return super().zero() if self._zero is None else self._zero


def same(value: Any) -> Any:
    return value


def _text(text: str) -> str:
    if not text.isascii():
        text.encode()  # refuses half of a surrogate pair
    return text


def finite(number: Any) -> Any:
    if not (number.is_finite() if isinstance(number, Decimal) else isinstance(number, int) or math.isfinite(number)):
        raise Unfit(f"{number} is not a number of JSON")
    return number


def _aware(time: datetime) -> datetime:
    if time.utcoffset() is None:
        raise Unfit("the datetime has no time zone")
    return time


_MICROSECOND = timedelta(microseconds=1)
NOTHING = _Nothing()
SIMPLE: dict[Any, Shape] = {
    None: NOTHING,
    types.NoneType: NOTHING,
    bool: ScalarShape((bool,), (bool,), same, same, False),
    int: ScalarShape((int,), (int,), same, same, 0),
    float: ScalarShape((float, int), (float, int), lambda n: finite(float(n)), finite, 0.0),
    str: ScalarShape((str,), (str,), _text, same, ""),
    Blob: ScalarShape((Blob,), (str,), Blob, same),
    bytes: ScalarShape(
        (bytes, bytearray),
        (str,),
        lambda s: base64.b64decode(s, validate=True),
        lambda b: base64.b64encode(b).decode(),
        b"",
    ),
    UUID: ScalarShape((UUID,), (str,), UUID, str),
    Decimal: ScalarShape((Decimal,), (str, int), lambda s: finite(Decimal(s)), lambda d: str(finite(d))),
    date: ScalarShape((date,), (str,), date.fromisoformat, date.isoformat),
    datetime: ScalarShape(
        (datetime,),
        (str,),
        lambda s: _aware(datetime.fromisoformat(s)),
        lambda t: _aware(t).isoformat().replace("+00:00", "Z"),
    ),
    # Go stores a duration in nanoseconds.
    timedelta: ScalarShape(
        (timedelta,), (int,), lambda n: n // 1000 * _MICROSECOND, lambda d: d // _MICROSECOND * 1000, timedelta()
    ),
}
SIMPLE[bytes].takes_null = True  # a nil slice of Go


class ChoiceShape(Shape):
    """An enum or a Literal."""

    def __init__(self, values: Sequence[Any]) -> None:
        stored = [v.value if isinstance(v, enum.Enum) else v for v in values]
        if not all(s is None or type(s) in (str, int, bool, float) for s in stored):
            raise TypeError(f"the values of {list(values)} must be texts, numbers or booleans")
        self.values = {(type(s), s): v for s, v in zip(stored, values, strict=True)}
        self.stored = {(type(v), v): s for s, v in zip(stored, values, strict=True)}
        self.takes_null = self.optional = None in stored
        self.kinds = tuple({type(s) for s in stored})

    def read(self, data: Any, how: Reading) -> Any:
        return self._find(self.values, data)

    def write(self, value: Any) -> Any:
        return self._find(self.stored, value)

    @staticmethod
    def _find(table: dict[tuple[type, Any], Any], key: Any) -> Any:
        try:
            return table[type(key), key]
        except (KeyError, TypeError):
            raise Unfit(f"expected one of {', '.join(repr(k) for _, k in table)}") from None

    def zero(self) -> Any:
        return None if self.optional else super().zero()


class UnionShape(Shape):
    def __init__(self, members: list[Shape]) -> None:
        self.members = [m for m in members if m is not NOTHING]
        self.takes_null = self.optional = any(m.optional for m in members)

    def read(self, data: Any, how: Reading) -> Any:
        return None if data is None and self.optional else self._read(data, how)[1]

    def _read(self, data: Any, how: Reading) -> tuple[Shape, Any]:
        if len(self.members) > 1 and not how.exact:
            try:
                return self._read(data, dataclasses.replace(how, exact=True))
            except Unfit:
                pass  # no member fits exactly, so the usual rules decide
        members = self.members
        if len(members) > 1 and not how.exact and type(data) is dict:
            members = sorted(members, key=lambda member: -sum(key.lower() in member.names for key in data))
        return self._first(members, lambda member: member.read(data, how))

    def write(self, value: Any) -> Any:
        if value is None and self.optional:
            return None
        writer, data = self._first(self.members, lambda member: member.write(value))
        if writer in self._confusable:
            reader, got = self._read(as_stored(data), RESULT)
            # A member may change what it takes, as a list does with a tuple, unless another one is meant for that.
            others = (member for member in self.members if member is not reader)
            if not _alike(value, got) and (reader is not writer or any(_keeps(m, value) for m in others)):
                raise becomes(value, got)
        return data

    @functools.cached_property
    def _confusable(self) -> set[Shape]:
        """The members whose JSON another member may read. Only their values are read back."""
        return {m for pair in itertools.combinations(self.members, 2) if _overlap(*pair) for m in pair}

    @staticmethod
    def _first(members: list[Shape], convert: Callable[[Shape], Any]) -> tuple[Shape, Any]:
        reasons = []
        for member in members:
            try:
                return member, convert(member)
            except Unfit as e:
                reasons.append(e)
        raise (
            reasons[0] if len(reasons) == 1 else Unfit(f"no member of the union fits ({'; '.join(map(str, reasons))})")
        )

    def zero(self) -> Any:
        return None if self.optional else super().zero()


def union_of(members: list[tuple[Any, Shape]]) -> UnionShape:
    """Takes each member's hint and shape. Raises TypeError if no value could ever arrive as one of them."""
    for (early, first), (late, second) in itertools.combinations(members, 2):
        is_text = isinstance(late, type) and second.kinds == (str,) and second is not first
        if (first is SIMPLE[str] and is_text) or (
            first.layout and first.layout == second.layout and first is not second
        ):
            names = [getattr(hint, "__name__", hint) for hint in (late, early)]
            raise TypeError(f"each {names[0]} would arrive as {names[1]}; {TELL_APART}")
    return UnionShape([shape for _, shape in members])


def _overlap(one: Shape, other: Shape) -> bool:
    if one.needs - other.names and other.needs - one.names:
        return False
    tags, others = one.tags(), other.tags()
    tagged = any(tags[name].isdisjoint(others[name]) for name in tags.keys() & others.keys())
    numbers = {one, other} == {SIMPLE[int], SIMPLE[float]}  # an exact reading tells 1 from 1.0
    return not tagged and not numbers and not set(one.kinds).isdisjoint(other.kinds)


def _alike(sent: Any, got: Any) -> bool:
    if not isinstance(got, type(sent)):
        return False
    if isinstance(sent, dict):
        return len(sent) == len(got) and all(key in got and _alike(item, got[key]) for key, item in sent.items())
    if isinstance(sent, list | tuple):
        return len(sent) == len(got) and all(map(_alike, sent, got))
    if dataclasses.is_dataclass(sent):  # it may have no __eq__
        return type(got) is type(sent) and all(
            _alike(getattr(sent, f.name), getattr(got, f.name)) for f in dataclasses.fields(sent)
        )
    return bool(sent == got)


def _keeps(shape: Shape, value: Any) -> bool:
    with contextlib.suppress(Unfit):
        return _alike(value, shape.read(as_stored(shape.write(value)), RESULT))
    return False


def each(convert: Callable[[Any], Any], items: Sequence[Any]) -> list[Any]:
    done: list[Any] = []
    try:
        for item in items:
            done.append(convert(item))
    except Unfit as e:
        raise e.at(len(done)) from None
    return done


class ListShape(Shape):
    kinds = (list,)
    takes_null = True

    def __init__(self, item: Shape, make: Callable[[list[Any]], Any]) -> None:
        self.item, self.make = item, make

    def read(self, data: Any, how: Reading) -> Any:
        if data is not None and type(data) is not list:
            raise wrong("a list", data)
        return self.make(each(lambda item: self.item.read(item, how), data or ()))

    def write(self, value: Any) -> Any:
        if not isinstance(value, list | tuple):
            raise wrong("a list", value)
        return each(self.item.write, value)

    def zero(self) -> Any:
        return self.make([])


class TupleShape(Shape):
    """A list with one type for each position."""

    kinds = (list,)

    def __init__(self, items: list[Shape]) -> None:
        self.items = items

    def read(self, data: Any, how: Reading) -> Any:
        return tuple(each(lambda pair: pair[0].read(pair[1], how), self._pairs(data)))

    def write(self, value: Any) -> Any:
        return each(lambda pair: pair[0].write(pair[1]), self._pairs(value))

    def _pairs(self, value: Any) -> list[tuple[Shape, Any]]:
        if not isinstance(value, list | tuple) or len(value) != len(self.items):
            raise wrong(f"a list of {len(self.items)} items", value)
        return list(zip(self.items, value, strict=True))

    def zero(self) -> Any:
        return tuple(item.zero() for item in self.items)


class DictShape(Shape):
    kinds = (dict,)
    takes_null = True

    def __init__(self, key: Shape, item: Shape) -> None:
        stored = {t for t, _ in key.values} if isinstance(key, ChoiceShape) else set(getattr(key, "stored", ()))
        if stored not in ({str}, {int}):
            raise TypeError("the keys of a dict must be stored as texts or as integers")
        self.key, self.item, self.numbered = key, item, stored == {int}

    def read(self, data: Any, how: Reading) -> Any:
        def read_key(key: str) -> Any:
            number = self.numbered and key.isascii() and key.removeprefix("-").isdigit()
            return self.key.read(int(key) if number else key, how)

        return {} if data is None else self.convert(data, read_key, lambda item: self.item.read(item, how))

    def write(self, value: Any) -> Any:
        return self.convert(value, self.key.write, self.item.write)

    @staticmethod
    def convert(source: Any, key: Callable[[Any], Any], item: Callable[[Any], Any]) -> dict[Any, Any]:
        if not isinstance(source, Mapping):
            raise wrong("a dict", source)
        done = {}
        for k, v in source.items():
            try:
                done[key(k)] = item(v)
            except Unfit as e:
                raise e.at(str(k)) from None
        return done

    def zero(self) -> Any:
        return {}

"""Converts simple values and collections to and from JSON, strictly."""

import base64
import dataclasses
import enum
import json
import math
import types
from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any, NoReturn
from uuid import UUID

from ._fields import Reading, Unfit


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
        raise Unfit(f"it cannot be written as JSON: {e}") from None


def from_json(body: bytes) -> Any:
    try:
        return _decode(body.decode()) if body else None
    except (ValueError, RecursionError) as e:
        raise Unfit(f"it is not JSON: {e}") from None


def wrong(expected: str, value: Any) -> Unfit:
    # The value stays out of the message, which is not encrypted everywhere.
    return Unfit(f"expected {expected}, got {'None' if value is None else type(value).__name__}")


class Shape:
    """Converts between the values of one type and plain JSON data. Both directions raise Unfit."""

    takes_null = False
    optional = False  # the value may be absent

    def read(self, data: Any, how: Reading) -> Any:
        raise NotImplementedError

    def write(self, value: Any) -> Any:
        raise NotImplementedError

    def zero(self) -> Any:
        """Returns the first state of an entity, and the value of a null that fits."""
        raise Unfit("its type has no zero value")

    def load(self, body: bytes, how: Reading) -> Any:
        if not body and not self.optional:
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

    def read(self, data: Any, how: Reading) -> Any:
        if type(data) not in self.stored or (how.exact and self.own[0] is float and type(data) is int):
            raise wrong(self.own[0].__name__, data)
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
        if data is None and self.optional:
            return None
        if len(self.members) > 1 and not how.exact:
            try:
                return self.read(data, dataclasses.replace(how, exact=True))
            except Unfit:
                pass  # no member fits exactly, so the usual rules decide
        return self._first(lambda member: member.read(data, how))

    def write(self, value: Any) -> Any:
        return None if value is None and self.optional else self._first(lambda member: member.write(value))

    def _first(self, convert: Callable[[Shape], Any]) -> Any:
        reasons = []
        for member in self.members:
            try:
                return convert(member)
            except Unfit as e:
                reasons.append(e)
        raise (
            reasons[0] if len(reasons) == 1 else Unfit(f"no member of the union fits ({'; '.join(map(str, reasons))})")
        )

    def zero(self) -> Any:
        return None if self.optional else super().zero()


def each(convert: Callable[[Any], Any], items: Sequence[Any]) -> list[Any]:
    done: list[Any] = []
    try:
        for item in items:
            done.append(convert(item))
    except Unfit as e:
        raise e.at(len(done)) from None
    return done


class ListShape(Shape):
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

        return {} if data is None else self._convert(data, read_key, lambda item: self.item.read(item, how))

    def write(self, value: Any) -> Any:
        return self._convert(value, self.key.write, self.item.write)

    @staticmethod
    def _convert(source: Any, key: Callable[[Any], Any], item: Callable[[Any], Any]) -> dict[Any, Any]:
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

"""The rules for extra fields, as docs/reference/fields.md has them. A field without a default is required."""

import functools
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from typing import Any, TypeVar

C = TypeVar("C", bound=type)


class Unfit(ValueError):
    """A value does not fit its type."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason
        self.path = ""

    def at(self, step: str | int) -> "Unfit":
        name = f"[{step}]" if isinstance(step, int) else f".{step}"
        self.path = name.encode(errors="backslashreplace").decode() + self.path
        return self

    def __str__(self) -> str:
        return f"{self.path.removeprefix('.')}: {self.reason}" if self.path else self.reason


@dataclass(frozen=True)
class Named:
    """The stored name of a field: `cents: Annotated[int, Named("amountInCents")]`."""

    name: str


def ignore(*names: str) -> Callable[[C], C]:
    """Lets a class, and all that it contains, drop these stored fields. "*" stands for any."""

    def mark(cls: C) -> C:
        setattr(cls, "__reprise_ignore__", frozenset(name.lower() for name in names))  # noqa: B010
        return cls

    return mark


@dataclass(frozen=True, slots=True)
class Reading:
    """Says what a value is read for, because that decides which fields it may have or lack."""

    whole: bool = False  # it is passed on or stored again, so it must lose no field
    exact: bool = False  # a union looks for its best member
    replayed: bool = False  # an orchestrator gets it, so each reading must give the same
    own: bool = False  # the program's own code has returned it, so only another release can have had other fields
    message: bool = False  # without data, it counts as {}
    ignored: frozenset[str] = frozenset()

    def inside(self, cls: type) -> "Reading":
        names = getattr(cls, "__reprise_ignore__", None)
        return replace(self, ignored=self.ignored | names) if names else self

    def check(
        self, data: dict[str, Any], extra: Collection[str], missing: list[str], absent: list[str], has_fields: bool
    ) -> None:
        """Refuses an object with these unknown fields. It lacks the `absent` ones, and needs the `missing` ones."""
        counted = [k for k in extra if data[k] is not None and k.lower() not in self.ignored]
        if "*" in self.ignored:
            counted = []
        if counted and missing:
            raise Unfit(f"it has the unknown field {counted[0]!r}, and lacks {missing[0]!r}")
        if counted and absent and (self.own or self.whole):
            raise Unfit(
                f"it has the unknown field {counted[0]!r}, and lacks {' and '.join(map(repr, absent[:3]))}; if you "
                f"have renamed it, keep the stored name with reprise.Named({counted[0]!r}) or Pydantic's alias; only "
                f"if the stored value may be lost, give its class @reprise.ignore({counted[0]!r})"
            )
        if counted and (self.exact or (has_fields and len(extra) == len(data))):
            raise Unfit(f"it has the unknown field {counted[0]!r}")
        if counted and self.whole:
            raise Unfit(f"the field {counted[0]!r} would be lost; add it to the type, or list it in @reprise.ignore")
        if missing:
            raise Unfit(f"it lacks the field {missing[0]!r}; give that a default if it may be left out")


INPUT = Reading(whole=True)
RESULT = Reading()
MESSAGE = Reading(message=True)


@functools.cache
def replayed(how: Reading) -> Reading:
    return replace(how, replayed=True)


def changes(cls: type, field: str) -> Unfit:
    advice = "a validator, __post_init__ or exclude must keep a value that is stored and read again"
    return Unfit(f"{cls.__name__} would arrive with another value here; {advice}").at(field)


TELL_APART = 'tell the members of a union apart with a field such as kind: Literal["a"] = "a", each in its own class'


def becomes(sent: Any, got: Any) -> Unfit:
    """Is the error for a value that a union would read with another member."""
    if type(sent) is type(got):
        return Unfit(f"a part of this {type(sent).__name__} would arrive as another type; {TELL_APART}")
    return Unfit(f"this {type(sent).__name__} would arrive as {type(got).__name__}; {TELL_APART}")


def subclass(value: Any, cls: type, lost: Collection[str]) -> Unfit:
    """Is the error for an instance of a subclass of `cls`, which has the `lost` fields in addition."""
    what = f"this {type(value).__name__} would arrive as {cls.__name__}"
    what += f", which has no field {min(lost)!r}" if lost else ""
    return Unfit(f"{what}; declare a union of the classes, and {TELL_APART}")


def varies(cls: type, field: str) -> Unfit:
    advice = "send the value, because a default such as uuid4 or now would differ on replay"
    return Unfit(f"{cls.__name__} gets another value here at each reading; {advice}").at(field)


def check_attributes(sent: Any, got: Any, fields: Collection[str]) -> None:
    """Refuses a record that has a private or undeclared attribute which its stored copy `got` does not have."""
    private = getattr(sent, "__pydantic_private__", None) or ()
    for name in (*private, *undeclared(sent, fields)):
        if not _equal(getattr(sent, name), getattr(got, name, _ABSENT)):
            reason = f"{type(sent).__name__} stores only its fields, so this attribute would be lost; make it a field"
            raise Unfit(reason).at(name)


def undeclared(record: Any, fields: Collection[str]) -> list[str]:
    """Returns the attributes beside the fields, except for caches and the notes of Python and SQLAlchemy."""
    return [
        name
        for name in getattr(record, "__dict__", ())
        if name not in fields
        and not name.startswith(("__", "_sa_"))
        and not isinstance(getattr(type(record), name, None), functools.cached_property)
    ]


_ABSENT = object()


def _equal(one: Any, other: Any) -> bool:
    """Compares objects without __eq__, such as locks, by their class and their attributes."""
    try:
        if one is other or one == other:
            return True
        if type(one) is not type(other) or one.__class__.__eq__ is not object.__eq__:
            return False
        ours, theirs = getattr(one, "__dict__", {}), getattr(other, "__dict__", {})
        return ours.keys() == theirs.keys() and all(_equal(ours[name], theirs[name]) for name in ours)
    except (RecursionError, ValueError):  # it points back to its owner, or compares as an array does
        return type(one) is type(other)

"""Gives a descriptor its types: from `Event[bool]("approved")`, or from the hints of a function."""

import functools
import inspect
import types
from collections.abc import Callable
from typing import Any, TypeVar

from ._fields import Unfit
from ._shapes import Shape
from ._values import hints_of, shape_of

D = TypeVar("D", bound="Typed")

NO_INPUT: Any = None  # the default of each input, for those whose type is None


class _Alias(types.GenericAlias):
    def __call__(self, *args: Any, **options: Any) -> Any:
        return typed(self.__origin__, self.__args__, *args, **options)  # type: ignore[arg-type]


class Typed:
    name: str
    _hints: tuple[Any, ...]

    def __class_getitem__(cls, hints: Any) -> Any:
        return _Alias(cls, hints)

    def _declare(self, name: str, *roles: str) -> list[Shape]:
        kind = type(self).__name__
        if not isinstance(name, str) or not name:
            raise TypeError(f"the first argument of {kind} is the name that histories store, not {name!r}")
        self.name = name
        if len(getattr(self, "_hints", ())) != len(roles):
            raise TypeError(f"{name} needs its types: write {kind}[{', '.join(roles)}]({name!r}); Any allows all")
        try:
            return [shape_of(hint) for hint in self._hints]
        except TypeError as e:
            raise TypeError(f"declare {name}: {e}") from None

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name}>"


def typed(cls: type[D], hints: tuple[Any, ...], /, *args: Any, **options: Any) -> D:
    made = cls.__new__(cls)
    made._hints = hints
    made.__init__(*args, **options)  # type: ignore[misc]
    return made


def signature(function: Callable[..., Any], skip: int) -> tuple[Any, Any]:
    """Returns the hints of a function's input and result. `skip` parameters come before the input."""
    name, hints = function.__qualname__, hints_of(function)
    parameters = list(inspect.signature(function).parameters)
    if not skip <= len(parameters) <= skip + 1:
        raise TypeError(
            f"{name} must take {'its context and ' * skip}at most one input; put several values in a dataclass"
        )
    for needed in (*parameters[skip:], "return"):
        if needed not in hints:
            raise TypeError(f"{name} needs a type hint for {needed!r}; Any allows all values")
    return hints[parameters[skip]] if len(parameters) > skip else None, hints["return"]


def with_input(function: Callable[..., Any], skip: int = 0) -> Callable[..., Any]:
    """Returns a function that takes an input, also if this one has no parameter for it."""
    parameters = inspect.signature(function)
    try:
        parameters.bind(*[None] * (skip + 1))
    except TypeError:
        parameters.bind(*[None] * skip)
        return functools.wraps(function)(lambda *args: function(*args[:skip]))
    return function


def is_async(function: Callable[..., Any]) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(type(function).__call__)


def must_be_plain(function: Callable[..., Any], what: str) -> None:
    if is_async(function):
        raise TypeError(f"{what} cannot wait, so it must not be async")


def dump(shape: Shape, value: Any, what: str) -> bytes:
    try:
        return shape.dump(value)
    except Unfit as e:
        raise Unfit(f"{what} does not fit its type: {e}") from None

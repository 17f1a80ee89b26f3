"""What an orchestrator awaits."""

import asyncio
from collections.abc import Callable, Coroutine, Generator, Iterable
from typing import Any, Generic, NoReturn, TypeAlias, TypeVar

from ._fields import RESULT, Reading
from ._loop import refuse_callback, user_line
from ._run import Pending, Run
from ._shapes import Shape

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)

Wait: TypeAlias = Coroutine[Any, Any, T]
"""Something that has begun, and that the code must await at once. Type checkers report one that is unused."""


class _Durable:
    __slots__ = ()
    _run: Run
    _id: int

    def __bool__(self) -> NoReturn:
        self._run.refuse("a future or a call is used as a bool; add await")

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, _Durable):
            self._run.refuse("a future or a call is compared with a value; add await")
        return self is other

    def __hash__(self) -> int:
        return self._id + (1 << 40)  # it is the same on replay, and unlike that of a task

    def add_done_callback(self, callback: Callable[..., object], **_: object) -> NoReturn:
        refuse_callback(self._run, callback)
        self._run.refuse("a step has no callbacks; await it in a task")


class Future(_Durable, Generic[T_co]):
    """A result that will arrive later. Await it, or pass it to `o.race`, `o.first`, `o.all` or `o.with_timeout`."""

    __slots__ = ("_how", "_id", "_pending", "_run", "_shape", "_what")

    def __init__(self, run: Run, id: int, what: str, shape: Shape, how: Reading = RESULT) -> None:
        self._run, self._id, self._what, self._shape, self._how = run, id, what, shape, how
        self._pending: Pending | None = None

    def __await__(self) -> Generator[Any, None, T_co]:
        return self._look().wait()

    def cancel(self) -> None:
        """Asks the step to end. Awaiting the future still gives what has happened."""
        self._run.command("cancel", of=[self._id])

    def _look(self) -> Pending:
        # A wait can fail because its own scope is canceled, so only a value is certain to stay.
        if self._pending is None or self._pending.error:
            self._pending = self._ask()
        return self._pending

    def _ask(self, **fields: Any) -> Pending:
        pending = self._run.ask("await", self._shape, self._how, of=[self._id], **fields)
        run, id = self._run, self._id
        pending.interrupt = lambda: run.command("cancel", of=[id])
        return pending

    def _wait(self, what: str) -> Wait[T_co]:
        return waiting(what, self._look())


class _Wait(_Durable, Coroutine[Any, Any, Any]):
    __slots__ = ("_begun", "_id", "_pending", "_run", "_steps")

    def __init__(self, what: str, pending: Pending, steps: Generator[Any, None, Any]) -> None:
        self._run, self._pending, self._steps, self._begun = pending.run, pending, steps, False
        self._id = pending.id
        self._run.unawaited[pending.id] = what, user_line()

    def __await__(self) -> Generator[Any, None, Any]:
        if self._begun:
            self._run.refuse("a call is awaited twice; use start, which returns a future")
        self._begun = True
        self._run.unawaited.pop(self._pending.id, None)
        return self._steps

    def send(self, value: None, /) -> Any:
        return (self._steps if self._begun else self.__await__()).send(value)

    def throw(self, error: Any, *_: Any) -> Any:
        if not self._begun:
            self.__await__()
            if isinstance(error, asyncio.CancelledError):  # its task never ran, but the host has the command
                self._pending.stop()
        return self._steps.throw(error)

    def close(self) -> None:
        self._steps.close()


def waiting(what: str, pending: Pending, steps: Generator[Any, None, Any] | None = None) -> Wait[Any]:
    return _Wait(what, pending, steps or pending.wait())


def ids_of(run: Run, futures: Iterable[object]) -> list[int]:
    ids = []
    for future in futures:
        if not isinstance(future, Future) or future._run is not run:
            run.refuse("this needs a future of this run; use start, receive or timer instead of call, wait or sleep")
        ids.append(future._id)
    return ids

"""Scopes, sagas and critical sections: the host's blocks as `async with`."""

import asyncio
import contextvars
from collections.abc import Awaitable, Callable, Generator
from typing import TYPE_CHECKING, Any, Self, TypeVar, Unpack

from ._connection import Header
from ._errors import STANDS_FOR, Canceled, CompensationError
from ._fields import RESULT
from ._futures import Future, Wait, _Durable, ids_of, waiting
from ._loop import user_line
from ._options import StepOptions
from ._run import BLOCK, Block, Pending, Run
from ._shapes import NOTHING

if TYPE_CHECKING:
    from ._steps import Step, Undo

In = TypeVar("In")
Out = TypeVar("Out")


class _Awaitable:
    def __init__(self, steps: Generator[Any, None, Any]) -> None:
        self._steps = steps

    def __await__(self) -> Generator[Any, None, Any]:
        return self._steps


class Scope(_Durable):
    """A part of the code, for `async with`. The steps and tasks that begin inside belong to it, and end with it."""

    __hash__ = object.__hash__
    _block: Block
    _token: contextvars.Token[Block]

    def __init__(self, run: Run, kind: str, **fields: Any) -> None:
        self._run, self._kind, self._fields = run, kind, fields
        self._pending: Pending | None = None
        run.check_current()
        run.unawaited[-id(self)] = "this block needs `async with`, and", user_line()

    def __aenter__(self) -> Awaitable[Self]:
        return _Awaitable(self._enter())

    def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> Awaitable[None]:
        return _Awaitable(self._exit(error))

    def cancel(self) -> None:
        """Cancels the scope. Its waits and new steps raise Canceled."""
        self._run.command("cancel", **{"in": self._block.id})
        self._block.canceled = True

    def _enter(self) -> Generator[Any, None, Self]:
        run = self._run
        if self._pending:
            run.refuse("a block is entered twice; make a new one")
        run.unawaited.pop(-id(self), None)
        pending = self._pending = run.ask("block", kind=self._kind, **self._fields)
        # The host enters the block, or ends it at once, as after a cancellation.
        entered = Pending(run, pending.id, NOTHING, RESULT)
        run.functions[pending.id] = lambda fact, body: entered.end()
        refused: asyncio.Future[None] = asyncio.Future(loop=run)
        refused.add_done_callback(lambda _: entered.end())
        pending.waiters.append(refused)
        interrupted = yield from entered.settle()
        pending.waiters.clear()
        if pending.done:
            pending.outcome(interrupted)
            run.refuse("the host has ended a block without entering it")
        if interrupted:
            run.cancel_at_next_wait()
        outer = BLOCK.get()
        self._block = Block(pending.id, outer, pending.id if self._kind == "critical" else outer.section)
        self._token = BLOCK.set(self._block)
        return self

    def _exit(self, error: BaseException | None) -> Generator[Any, None, None]:
        run, pending = self._run, self._pending
        assert pending
        if run.dropped:
            return
        if isinstance(error, GeneratorExit):
            run.refuse("a generator is closed inside a block; do not yield inside `async with`")
        BLOCK.reset(self._token)
        run.leave(self._block, error)
        interrupted = yield from pending.settle()
        ended = pending.error
        if isinstance(error, asyncio.CancelledError) and isinstance(ended, Canceled | None):
            if not isinstance(ended, CompensationError):
                return
        elif interrupted or isinstance(error, asyncio.CancelledError):
            run.cancel_at_next_wait()
        if ended is None:
            return
        if error is not None and getattr(error, "_failure", None) is None and _adds_nothing(ended.codes, error):
            vars(error)[STANDS_FOR] = ended
            return
        raise ended from (error if error is not None and not isinstance(error, asyncio.CancelledError) else None)


def _adds_nothing(codes: list[str], error: BaseException) -> bool:
    """Reports whether the block has ended with the error of its code. That one then goes on, with its own class."""
    known: set[str] = set()
    link: BaseException | None = error
    while link is not None:
        if isinstance(link, BaseExceptionGroup):
            link = link.exceptions[0]
            continue
        known.update(getattr(link, "codes", ()))
        link = link.__cause__
    return known.issuperset(codes)


class Saga(Scope):
    """Undoes its steps, newest first, if the code inside `async with` fails or is canceled."""

    def call(
        self,
        step: "Step[In, Out]",
        undo: "Step[In, Any] | Step[Undo[In, Out], Any]",
        input: In,
        /,
        **options: Unpack[StepOptions],
    ) -> Wait[Out]:
        """Calls `step`, and notes that `undo` takes it back. That gets the same input, or an Undo."""
        return self.start(step, undo, input, **options)._wait(f"the call of {step.name}")

    def start(
        self,
        step: "Step[In, Out]",
        undo: "Step[In, Any] | Step[Undo[In, Out], Any]",
        input: In,
        /,
        **options: Unpack[StepOptions],
    ) -> Future[Out]:
        """Is like `call`, but returns a future."""
        fields = {"saga": self._block.id, "undo": undo._target({}), "withOutput": undo._takes_undo}
        return step._start(self._run, input, options, **fields)

    def undo(self, step: Future[Any]) -> Wait[None]:
        """Undoes one step now, unless it certainly had no effect."""
        run = self._run
        return waiting("saga.undo", run.ask("undo", saga=self._block.id, of=ids_of(run, [step])))

    def on_failure(self, what: str, undo: Callable[[], Awaitable[object]]) -> None:
        """Adds an undo that is a function. `what` names the thing that it takes back."""
        enter_later(self._run, self._run.command("onFailure", saga=self._block.id, name=what), undo)


def enter_later(run: Run, id: int, function: Callable[[], Awaitable[object]]) -> None:
    """Runs a function as a block when the host says so. It answers for its own tasks."""
    outer = BLOCK.get()

    def enter(fact: Header, body: bytes) -> None:
        run.enter(Block(id, None, outer.section), function, lambda value: b"")

    run.functions[id] = enter

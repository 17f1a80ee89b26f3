"""One run in lock step with the host: a fact comes in, the code runs, and its commands go out."""

import asyncio
import contextlib
import contextvars
from collections.abc import Awaitable, Callable, Generator
from dataclasses import dataclass
from typing import Any

from ._connection import Header, pack
from ._dropped import read_result
from ._errors import Canceled, Error, Failure, error_of, failure_of, is_answer, printable
from ._fields import RESULT, Reading, Unfit
from ._loop import (
    ContinueAsNew,
    Loop,
    Task,
    bug_of,
    current,
    current_unless_collecting,
    failed,
    is_bug,
    running,
    user_line,
)
from ._shapes import NOTHING, Shape, from_json

_EFFECTS = frozenset(("start", "map", "batch", "undo", "detach", "send", "signal"))


@dataclass(slots=True)
class Block:
    id: int
    outer: "Block | None" = None
    section: int = 0  # the critical section that it is in
    canceled: bool = False  # by its own code

    def is_in(self, other: "Block") -> bool:
        return self is other or (self.outer is not None and self.outer.is_in(other))

    @property
    def given_up(self) -> bool:
        return self.canceled or (self.outer is not None and self.outer.given_up)


# Tasks inherit it, so a step belongs to the `async with` around the code that starts it.
BLOCK: contextvars.ContextVar[Block] = contextvars.ContextVar("reprise.block")


class Pending:
    """A command that waits for its `resume`."""

    __slots__ = ("done", "error", "how", "id", "interrupt", "run", "shape", "value", "waiters")

    def __init__(self, run: "Run", id: int, shape: Shape, how: Reading) -> None:
        self.run, self.id, self.shape, self.how = run, id, shape, how
        self.done = False
        self.value: Any = None
        self.error: Error | None = None
        self.waiters: list[asyncio.Future[None]] = []
        self.interrupt: Callable[[], object] | None = None  # makes the host end the wait

    def end(self) -> None:
        self.done, self.interrupt = True, None
        for waiter in self.waiters:
            if not waiter.done():
                waiter.set_result(None)
        self.waiters.clear()

    def stop(self) -> None:
        interrupt, self.interrupt = self.interrupt, None
        if interrupt and not self.run.dropped:
            interrupt()

    def settle(self) -> Generator[Any, None, bool]:
        """Waits for the host's answer even if the task is canceled, and reports whether it was."""
        run, interrupted = self.run, False
        run.check_current()
        while not self.done:
            waiter: asyncio.Future[None] = asyncio.Future(loop=run)
            self.waiters.append(waiter)
            run.waiting += 1
            try:
                yield from waiter
            except asyncio.CancelledError:
                interrupted = True
                self.stop()
            finally:
                run.waiting -= 1
        return interrupted

    def outcome(self, interrupted: bool) -> Any:
        if interrupted:
            if isinstance(self.error, Canceled):
                raise asyncio.CancelledError
            self.run.cancel_at_next_wait()  # the code must get what has happened, or a message would be lost
        if self.error:
            raise self.error.with_traceback(None)
        return self.value

    def wait(self) -> Generator[Any, None, Any]:
        return self.outcome((yield from self.settle()))


class Run(Loop):
    """Only the thread of the runs uses it."""

    def __init__(self, number: int, send: Callable[[bytes], None], context: contextvars.Context) -> None:
        super().__init__()
        self.number, self._send = number, send
        self.context = context  # each step runs in it, and the task of each block in a copy
        self.now = 0
        self.info: Header = {}
        self.has_read_time = False  # in this step
        self.waiting = 0  # the tasks that wait for the host
        self.pending: dict[int, Pending] = {}
        self.functions: dict[int, Callable[[Header, bytes], bytes | int | None]] = {}  # for enter, item and handle
        self.conditions: dict[int, tuple[Callable[[], object], contextvars.Context]] = {}
        self.unawaited: dict[int, tuple[str, str]] = {}  # what it is, and its line
        self.messages: dict[tuple[str, str], Shape] = {}  # the types that the code has asked for
        self.next_input: Callable[[], bytes] = bytes  # the host asks again after work that may have changed it
        self.own: set[int] = set()  # the futures of this step whose results the program's own code has returned
        self.lost: dict[str, Any] = {}  # the fields that this step has dropped from results, by their futures
        self._ending: list[tuple[Block, Header, bytes]] = []
        self._closing: list[Task] = []  # they run the cleanup of async generators
        self._ended = False
        self._last = 0
        self._out: list[bytes] = []

    def step(self, fact: Header, body: bytes, begin: Callable[[], None] | None = None) -> bytes:
        """Returns the frames that answer a fact."""
        self.now, self.has_read_time = fact.get("now", 0), False
        self.info = fact.get("info", self.info)  # it changes where a fork begins
        idle: Header = {"op": "idle", "to": self.number}
        result = b""
        with running(self):
            self.to_await.next_step(runs_handler=fact["op"] in ("handle", "item"))
            try:
                try:
                    if begin:
                        begin()
                    elif fact["op"] == "resume":
                        self._resume(fact, body)
                        if self.lost:
                            idle["dropped"] = self.lost
                    elif isinstance(answer := self.functions[fact["id"]](fact, body), int):
                        idle["id"] = answer
                    else:
                        result = answer or b""
                except Refused as e:
                    if e.failure.get("bug"):
                        self.bug = self.bug or e.failure
                    idle = failed(idle, e.failure)
                self._settle()
            except BaseException as e:
                self.blame(e)
            if self.bug or self.reading_only:
                self.to_await.find_new()  # or the next run would get them
        out, self._out = self._out, []
        bug, self.bug, self.reading_only = self.bug, None, False
        if bug:
            self.unawaited.clear()
            if fact["op"] != "handle":
                self._give_up()
            return pack(failed(idle, bug))
        return b"".join((*out, pack(idle, result)))

    def _give_up(self) -> None:
        """Halts the code after a bug. If an operator lets the run fail, only the undos of its sagas follow."""
        self._ended = True
        for left in (self._ready, self._ending, self._closing, self.conditions, self.to_await):
            left.clear()

    def _resume(self, fact: Header, body: bytes) -> None:
        pending, self.lost = self.pending.pop(fact["id"]), {}
        self.conditions.pop(pending.id, None)
        self.functions.pop(pending.id, None)
        try:
            if failure := fact.get("err"):
                pending.error = error_of(failure, self.number)
            else:
                self.own = set(fact.get("own", ()))
                shape = pending.shape
                pending.value, paths = read_result(
                    shape, pending.how, bool(self.own), lambda how: shape.load(body, how), lambda: from_json(body)
                )
                if paths and "of" in fact:
                    self.lost[str(fact["of"][0])] = paths
        except Unfit as e:
            raise Refused(unfit(e)) from None
        pending.end()

    def _settle(self) -> None:
        if self.reading_only:
            return
        self.drain()
        self.inspect_tasks()
        for what, at in self.unawaited.values():
            self.note(f"{what} is not awaited; add await", at)
        if self.bug:
            return
        # A block ends after the steps of the tasks that its code has just created.
        ending, self._ending = self._ending, []
        self._closing = [task for task in self._closing if not task.done()]
        for block, header, body in ending:
            if any(_block_of(task).is_in(block) for task in self._closing):
                self._ending.append((block, header, body))
                continue
            if "err" not in header:
                self._find_forgotten(block)
            self._ended = self._ended or block.id == 0
            self._out.append(pack({"to": self.number, "in": block.id, **header}, body))
        self.to_await.check()
        for id, (condition, context) in list(self.conditions.items()):
            if self.holds(condition, context):
                context.run(self.meet, id)
        if not self.waiting and not self._ended and (stuck := next((t for t in self.tasks if not t.done()), None)):
            self.note("the code waits, but for no step or message; use o.wait_until", _line_of(stuck))

    def holds(self, condition: Callable[[], object], context: contextvars.Context | None = None) -> bool:
        self.reading_only = True
        try:
            return bool(context.run(lambda: bool(condition())) if context else condition())
        finally:
            self.reading_only = False

    def meet(self, id: int) -> None:
        if self.conditions.pop(id, None):
            self.command("met", of=[id])

    def _find_forgotten(self, block: Block) -> None:
        for task in list(self.tasks):
            if task.done() and task.unseen_error is None:
                del self.tasks[task]
            elif _block_of(task).is_in(block) and task.forgotten:
                if not task.done() and not _block_of(task).given_up:
                    self.note("the code returns before this task has ended; await it, or use o.background", task.at)
                elif task.done() and not isinstance(task.unseen_error, Canceled):
                    self.note(
                        f"the code returns, but this task has failed with {task.unseen_error!r}; await it", task.at
                    )

    def wait_for_signal(self, future: asyncio.Future[Any]) -> Generator[Any, None, None]:
        pending = self.ask("until")
        pending.interrupt = lambda: self.command("met", of=[pending.id])
        future.add_done_callback(lambda _: pending.stop())
        if (yield from pending.settle()):
            future.cancel()
            raise asyncio.CancelledError
        if not future.done():  # else the code has got a lock, which it must release
            pending.outcome(False)

    def woken_from_outside(self) -> None:
        """No history has the cause, so the run cannot go on."""
        self._ready.clear()
        message = "other code has ended this run's wait for a lock, an event or a queue; make those inside the run"
        at = next((_line_of(task) for task in list(self.tasks) if not task.done()), "")
        self._send(pack({"op": "broken", "to": self.number, "at": at, "err": {"message": message, "bug": True}}))

    def close_generator(self, generator: Any) -> None:
        """Runs the cleanup of an async generator that the code has left early. Its block ends after that."""
        if current_unless_collecting() is not self:
            return
        if self.dropped:
            with contextlib.suppress(BaseException):
                generator.aclose().send(None)
        else:
            self._closing.append(self.spawn(generator.aclose()))

    def check_current(self) -> None:
        if self.dropped:
            self.unwind()
            return
        if (loop := current()) is not self:
            message = "an Orchestration or a future is used outside of its run"
            if loop:
                loop.refuse(message)
            raise RuntimeError(message)

    def command(self, op: str, body: bytes = b"", /, **fields: Any) -> int:
        self.check_current()
        if self.dropped:
            return 0
        if op not in ("now", "log"):
            self.check_may_write()
        if op in _EFFECTS:
            self.check_no_bug_is_handled()
        self._last += 1
        header = {"op": op, "to": self.number, "id": self._last, "in": BLOCK.get().id, "at": user_line(), **fields}
        self._out.append(pack(header, body))
        return self._last

    def ask(
        self, op: str, shape: Shape = NOTHING, how: Reading = RESULT, body: bytes = b"", /, **fields: Any
    ) -> Pending:
        """Sends a command that waits."""
        id = self.command(op, body, **fields)
        pending = self.pending[id] = Pending(self, id, shape, how)
        return pending

    def cancel_at_next_wait(self) -> None:
        task: Any = asyncio.current_task(self)

        def again() -> None:
            if task.cancelling() and task.cancel():
                task.uncancel()  # it is the same request

        self.call_soon(again)

    def enter(self, block: Block, function: Callable[[], Awaitable[Any]], output: Callable[[Any], bytes]) -> None:
        """Runs a function as a block, in a task of its own."""

        async def body() -> None:
            BLOCK.set(block)
            try:
                value = await function()
            except BaseException as e:
                if self.dropped:
                    raise
                if isinstance(next_run := sole(e), ContinueAsNew) and block.id == 0:
                    self._ending.append((block, {"op": "continueAsNew", "version": next_run.version}, next_run.body))
                elif isinstance(e, asyncio.CancelledError | ContinueAsNew):
                    self.blame(e)
                else:
                    self.leave(block, e)
            else:
                self.leave(block, None, output(value))

        self.spawn(body(), context=self.context.copy()).watched = True

    def leave(self, block: Block, error: BaseException | None, body: bytes = b"") -> None:
        header: Header = {"op": "return"}
        if isinstance(error, asyncio.CancelledError):
            header["err"] = {"message": "its task was canceled", "code": Canceled.code}
        elif error is not None and not isinstance(sole(error), ContinueAsNew):
            if is_bug(error) or not is_answer(error):
                self.blame(error)
                return
            try:
                header["err"] = failure_of(error, self.number)
            except (Unfit, TypeError) as e:
                self.blame(e)
        if "err" in header:
            self.to_await.excuse()
        self._ending.append((block, header, body))

    def handle(self, function: Callable[[], bytes], reading_only: bool) -> bytes:
        """Calls the handler of a query or an update."""
        self.reading_only = reading_only
        try:
            return function()
        except Refused:
            raise
        except Exception as e:
            raise Refused(failure_of(e, self.number) if is_answer(e) else bug_of(e)) from None

    def drop(self) -> None:
        asyncio._set_running_loop(self)
        try:
            super().drop()
            for table in (self.pending, self.functions, self.conditions):
                table.clear()
        finally:
            asyncio._set_running_loop(None)


class Refused(Exception):
    """Ends a step whose `idle` has this failure."""

    def __init__(self, failure: Failure) -> None:
        self.failure = failure


def unfit(error: Unfit) -> Failure:
    """The host adds which value it is."""
    return {"message": printable(str(error)), "unfit": True}


def sole(error: BaseException) -> BaseException:
    while isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        error = error.exceptions[0]
    return error


def _block_of(task: Task) -> Block:
    return task.context.get(BLOCK) or Block(-1)


def _line_of(task: Task) -> str:
    at, coroutine = "", task.get_coro()
    while frame := getattr(coroutine, "cr_frame", None):
        if not frame.f_globals["__name__"].startswith(("reprise.", "asyncio.")):
            at = f"{frame.f_code.co_filename}:{frame.f_lineno}"
        coroutine = coroutine.cr_await  # type: ignore[union-attr]
    return at

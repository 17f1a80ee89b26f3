"""The event loop of one run. It has no clock and no I/O, so the host's facts alone decide what happens."""

import asyncio
import collections
import contextlib
import contextvars
import functools
import gc
import os
import sys
import sysconfig
import threading
import time
import types
import warnings
from collections.abc import Awaitable, Callable, Generator, Iterable, Iterator
from typing import Any, NoReturn

from ._errors import Failure, describe, is_answer, mistake_in, printable, stack_of
from ._forgotten import Unawaited, is_of_a_run, pause_collector, resume_collector

_PACKAGE = os.path.dirname(__file__) + os.sep
_STANDARD = (sysconfig.get_path("stdlib") + os.sep, "<frozen ")
_MAX_CALLBACKS = 2_000_000  # in one step
_MAX_CAUGHT = 32  # code that has caught so many of the exceptions that should end it will not end

_RACES = "use o.race or o.first with futures, o.all or asyncio.gather"
_CLOCK = "use o.sleep, o.within or o.with_timeout"
_IO = "do that in an activity"


class Bug(RuntimeError):
    """A mistake in an orchestrator. The run is parked even if the code catches this."""


class ContinueAsNew(BaseException):
    """Unwinds the orchestrator. Like GeneratorExit, it passes `except Exception`."""

    def __init__(self, version: str, body: bytes) -> None:
        self.version, self.body = version, body


def _is_users(file: str) -> bool:
    return not file.startswith(_PACKAGE) and (not file.startswith(_STANDARD) or "-packages" in file)


def user_line() -> str:
    frame: types.FrameType | None = sys._getframe(1)
    while frame:
        if _is_users(file := frame.f_code.co_filename):
            return f"{file}:{frame.f_lineno}"
        frame = frame.f_back
    return ""


def is_bug(error: BaseException) -> bool:
    """Reports whether an exception in an orchestrator is neither an error of its work nor a way to unwind it."""
    if isinstance(error, BaseExceptionGroup):
        return any(map(is_bug, error.exceptions))
    if isinstance(error, asyncio.CancelledError | ContinueAsNew | GeneratorExit):
        return False
    return not is_answer(error) or mistake_in(error) is not None


def bug_of(error: BaseException) -> Failure:
    inner = error
    while isinstance(inner, BaseExceptionGroup):
        inner = next(filter(is_bug, inner.exceptions), inner.exceptions[0])
    message = describe(inner)
    if is_answer(inner) and (mistake := mistake_in(inner)):
        message = f"{describe(mistake)}; {type(inner).__name__} is raised from it. If it is no bug, raise from None"
        inner = mistake
    at, trace = "", inner.__traceback__
    while trace:
        if _is_users(file := trace.tb_frame.f_code.co_filename):
            at = f"{file}:{trace.tb_lineno}"
        trace = trace.tb_next
    return {"message": message, "stack": stack_of(error), "bug": True, "at": at}


def failed(idle: dict[str, Any], failure: Failure) -> dict[str, Any]:
    """Adds a failure to the header of an `idle`. The line of a bug has its own field there."""
    return idle | {"err": failure, "at": failure.get("at", "")}


def refuse_callback(loop: "Loop", callback: Callable[..., object]) -> None:
    """Refuses the helpers of asyncio that keep futures in sets, or leave the losers of a race waiting."""
    name = getattr(callback, "__qualname__", "")
    if name.startswith(("_wait.", "as_completed.", "_AsCompletedIterator.")):
        loop.refuse(f"an orchestrator cannot use asyncio.wait or asyncio.as_completed; {_RACES}")
    if name.startswith("_chain_future."):
        loop.refuse(f"an orchestrator cannot wait for a thread; {_IO}")


class _Numbered(asyncio.Future[Any]):
    """Has the same place in a set on replay. A TaskGroup cancels its tasks in that order."""

    number = 0  # it is set late, because asyncio's set of all tasks would be slow with equal hashes

    def __hash__(self) -> int:
        return self.number or object.__hash__(self)


class _Future(_Numbered):
    def add_done_callback(self, fn: Callable[[Any], object], /, *, context: contextvars.Context | None = None) -> None:
        refuse_callback(self.get_loop(), fn)  # type: ignore[arg-type]
        super().add_done_callback(fn, context=context)


class _Signal(_Future):
    """Other code of the run ends it, as for a lock, an event or a queue. The host knows of the wait."""

    def __await__(self) -> Generator[Any, None, Any]:
        return _signaled(self)


class _Group(_Future):
    """Takes the outcomes of tasks, as for gather. So the code must look at it in their place."""

    awaited = False
    _children: Iterable[object]

    def __await__(self) -> Generator[Any, None, Any]:
        self.awaited = True
        return _signaled(self) if _needs_signal(self) else super().__await__()

    def add_done_callback(self, fn: Callable[[Any], object], /, *, context: contextvars.Context | None = None) -> None:
        caller = sys._getframe(1)
        is_maker = caller.f_code.co_name in ("gather", "shield") and caller.f_locals.get("outer") is self
        self.awaited = self.awaited or (_is_asyncio(caller) and not is_maker)
        super().add_done_callback(fn, context=context)

    def cancel(self, msg: Any = None) -> bool:
        self.awaited = True
        return super().cancel(msg)

    def result(self) -> Any:
        self.awaited = True
        return super().result()


_GatheringFuture: Any = vars(asyncio.tasks)["_GatheringFuture"]


class _Gather(_Group, _GatheringFuture):  # type: ignore[misc]
    def __init__(self, children: Any, *, loop: "Loop") -> None:
        _GatheringFuture.__init__(self, children, loop=loop)
        self.number = loop.next_number()
        loop.to_await.add(self, "asyncio.gather", user_line())


def _signaled(future: asyncio.Future[Any]) -> Generator[Any, None, Any]:
    if not future.done():
        loop: Any = future.get_loop()
        yield from loop.wait_for_signal(future)
    return future.result()


def _needs_signal(future: object) -> bool:
    """A group makes no task for a future, so nothing else would tell the host of that wait."""
    if isinstance(future, _Group):
        return any(map(_needs_signal, future._children))
    return isinstance(future, _Signal) and not future.done()


def _is_asyncio(caller: types.FrameType) -> bool:
    """A callback of the user, such as tasks.discard, waits for nothing."""
    return caller.f_code.co_filename.startswith((_PACKAGE, *_STANDARD))


class Task(_Numbered, asyncio.Task[Any]):
    context: contextvars.Context
    parent: "Task | None" = None
    at = ""  # the line that has created it
    watched = False  # code has awaited it, directly or through asyncio

    def add_done_callback(self, fn: Callable[[Any], object], /, *, context: contextvars.Context | None = None) -> None:
        refuse_callback(self.get_loop(), fn)  # type: ignore[arg-type]
        self.watched = self.watched or _is_asyncio(sys._getframe(1))
        super().add_done_callback(fn, context=context)

    @property
    def forgotten(self) -> bool:
        task: Task | None = self
        while task and (task.watched or task.cancelling()):
            task = task.parent
        return task is not None

    @property
    def unseen_error(self) -> BaseException | None:
        """The exception of a task that has ended, if no code has got it."""
        return self._exception if self._log_traceback else None


class Loop(asyncio.AbstractEventLoop):
    """Only the thread of the runs uses it."""

    def __init__(self) -> None:
        self.bug: Failure | None = None  # the first one of this step
        self.dropped = False
        self.reading_only = False  # a query, a check or a condition runs
        self.tasks: dict[Task, None] = {}  # those that run, and those whose error no code has got
        self._ready: collections.deque[
            tuple[asyncio.Handle, Callable[..., object], tuple[Any, ...], contextvars.Context]
        ]
        self._ready = collections.deque()
        self._moved: dict[Task, None] = {}  # the tasks that have run in this step
        self.to_await = Unawaited(self.note)
        self._made = 0  # tasks and futures
        self._caught = 0  # how often the code has got an exception that should end it

    def next_number(self) -> int:
        self._made += 1
        return self._made

    def wait_for_signal(self, future: asyncio.Future[Any]) -> Generator[Any, None, None]:
        raise NotImplementedError

    def close_generator(self, generator: Any) -> None:
        raise NotImplementedError

    def woken_from_outside(self) -> None:
        raise NotImplementedError

    def note(self, message: str, at: str = "") -> None:
        self.bug = self.bug or {"message": printable(message), "bug": True, "at": at or user_line()}

    def refuse(self, message: str, at: str = "") -> NoReturn:
        self.note(message, at)
        self._caught += 1
        raise Bug(message) if self._caught < _MAX_CAUGHT else GeneratorExit

    def unwind(self) -> None:
        """Ends the code of a dropped run. If that catches everything in a loop, its next wait lasts for ever."""
        self._caught += 1
        if self._caught < _MAX_CAUGHT:
            raise GeneratorExit

    def check_no_bug_is_handled(self) -> None:
        """Keeps `except Exception` and `finally` from undoing an order because of a typo."""
        if (error := sys.exception()) is not None and is_bug(error) and not self.bug:
            bug = bug_of(error)
            advice = "no step starts while that is handled. If it is no bug, leave the except block first"
            self.bug = bug | {"message": f"{bug['message']}; {advice}"}

    def check_may_write(self) -> None:
        if self.reading_only:
            self.refuse("a query, a check or a condition must only read")

    def blame(self, error: BaseException) -> None:
        self.bug = self.bug or bug_of(error)

    def drain(self) -> None:
        """Runs code until none is ready."""
        for _ in range(_MAX_CALLBACKS):
            if not self._ready or self.bug:
                return
            handle, callback, args, context = self._ready.popleft()
            if handle.cancelled():
                continue
            if isinstance(task := getattr(callback, "__self__", None), Task):
                self._moved[task] = None
            self.to_await.turn_to(task if isinstance(task, Task) else None)
            try:
                context.run(callback, *args)
            except BaseException as e:
                self.blame(e)
        self.note("the code spins without waiting for a step; use o.wait_until")

    def inspect_tasks(self) -> None:
        """Looks for mistakes in the tasks that have run, and lets go of those that have ended."""
        moved, self._moved = self._moved, {}
        for task in moved:
            if not task.done():
                continue
            if (error := task.unseen_error) is None:
                self.tasks.pop(task, None)
            elif is_bug(error):
                self.blame(error)

    def drop(self) -> None:
        """Unwinds the tasks. Their cleanup runs, but each wait in it raises GeneratorExit again."""
        self.dropped = True
        for task in list(self.tasks):
            task._log_destroy_pending = False  # type: ignore[attr-defined]
            self._caught = 0
            # What the cleanup raises has no reader: the run goes on elsewhere, from its history.
            with contextlib.suppress(BaseException):
                task.context.run(task.get_coro().close)
        self.to_await.clear()
        self.tasks.clear()
        self._moved.clear()
        self._ready.clear()

    # What asyncio needs for tasks, gather, TaskGroup, locks and queues.

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        context = contextvars.copy_context() if context is None else context
        handle = asyncio.Handle(callback, args, self, context)
        if not self.dropped:
            self._ready.append((handle, callback, args, context))
            if asyncio._get_running_loop() is not self:
                self.woken_from_outside()
        return handle

    def create_future(self) -> asyncio.Future[Any]:
        if self.dropped:
            self.unwind()
        caller = sys._getframe(1)
        future: _Future
        if caller.f_code is asyncio.shield.__code__:
            future = _Group(loop=self)
            future._children = [caller.f_locals.get("inner")]
            self.to_await.add(future, "asyncio.shield", user_line())
        elif caller.f_globals.get("__name__") == "asyncio.taskgroups":  # a cancellation reaches its tasks
            future = _Future(loop=self)
        else:
            future = _Signal(loop=self)
        future.number = self.next_number()
        return future

    def create_task(self, coro: Any, *, name: str | None = None, context: Any = None, **_: Any) -> Any:
        if self.dropped:
            coro.close()
            return self.create_future()
        self.check_may_write()
        self.check_no_bug_is_handled()
        return self.spawn(coro, name, context)

    def spawn(self, coro: Any, name: str | None = None, context: Any = None) -> Task:
        context = contextvars.copy_context() if context is None else context
        task = Task(coro if asyncio.iscoroutine(coro) else _awaiting(coro), loop=self, name=name, context=context)
        task.context, task.at, task.parent = context, user_line(), asyncio.current_task(self)  # type: ignore[assignment]
        task.number = self.next_number()
        self.to_await.hand_over(coro, task)
        self.tasks[task] = None
        return task

    def get_debug(self) -> bool:
        return False

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return self.dropped

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Does nothing. asyncio calls it when memory is freed, and inspect_tasks finds the same in a fixed order."""


async def _awaiting(awaitable: Awaitable[Any]) -> Any:
    return await awaitable


def _refusing(names: Iterable[str], message: str) -> None:
    def refuse(self: Loop, *args: Any, **options: Any) -> NoReturn:
        self.refuse(message)

    for name in names:
        setattr(Loop, name, refuse)


_refusing(
    (name for name in vars(asyncio.AbstractEventLoop) if not name.startswith("_") and name not in vars(Loop)),
    f"an orchestrator cannot use threads, processes or the network; {_IO}",
)
_refusing(("time", "call_later", "call_at"), f"an orchestrator cannot use asyncio.sleep, timeout or wait_for; {_CLOCK}")


def current() -> Loop | None:
    """Returns the loop of the run whose code this thread runs now."""
    loop = asyncio._get_running_loop()
    return loop if isinstance(loop, Loop) else None


def current_unless_collecting() -> Loop | None:
    """The collector frees the garbage of all threads and runs, at any time."""
    return None if _collector == threading.get_ident() else current()


@contextlib.contextmanager
def running(loop: Loop) -> Iterator[None]:
    """Surrounds a step. The workers of a process take turns, so each new coroutine belongs to a known run."""
    global _stepping
    with _one_step:
        depth, hooks = sys.get_coroutine_origin_tracking_depth(), sys.get_asyncgen_hooks()
        sys.set_coroutine_origin_tracking_depth(1)
        sys.set_asyncgen_hooks(None, loop.close_generator)
        asyncio._set_running_loop(loop)
        _stepping = loop
        pause_collector()
        try:
            yield
        finally:
            _stepping = None
            asyncio._set_running_loop(None)
            sys.set_asyncgen_hooks(*hooks)
            sys.set_coroutine_origin_tracking_depth(depth)
            resume_collector()


def refuse_in_orchestrator(message: str) -> None:
    if loop := current():
        loop.refuse(message)


_BLOCKING = {
    "time.sleep": f"an orchestrator cannot use time.sleep; {_CLOCK}",
    "open": f"an orchestrator cannot open a file; {_IO}",
}
_BLOCKING |= dict.fromkeys(
    (
        "socket.connect",
        "socket.bind",
        "socket.sendto",
        "socket.getaddrinfo",
        "socket.gethostbyname",
        "http.client.send",
    ),
    f"an orchestrator cannot use the network; {_IO}",
)
_BLOCKING |= dict.fromkeys(
    ("subprocess.Popen", "os.system", "os.fork", "_thread.start_new_thread", "_thread.start_joinable_thread"),
    f"an orchestrator cannot start a thread or a process; {_IO}",
)
_BLOCKING["sqlite3.connect"] = f"an orchestrator cannot use a database; {_IO}"
# These read or write in some processes and not in others, and decide nothing.
_HARMLESS = {
    "importlib",
    "_frozen_importlib",
    "linecache",
    "traceback",
    "logging",
    "zoneinfo",
    "coverage",
    "pdb",
    "bdb",
}
_watching = False
_one_step = threading.Lock()
_stepping: Loop | None = None
_collector = 0  # the thread in which the garbage collector runs now


def watch() -> None:
    """Makes the interpreter report blocking calls and forgotten coroutines. That has no effect outside of runs."""
    global _watching
    if _watching:
        return
    _watching = True
    sys.addaudithook(_audit)
    gc.callbacks.append(_note_collection)
    if hasattr(os, "register_at_fork"):  # an activity may fork during a step
        os.register_at_fork(after_in_child=resume_collector)
    warn = warnings._warn_unawaited_coroutine  # type: ignore[attr-defined]

    def unawaited(coroutine: Any) -> None:
        if _collector == threading.get_ident() and (loop := _stepping) and is_of_a_run(coroutine):
            loop.to_await.collected.append(coroutine)
        elif (loop := current_unless_collecting()) is None:
            warn(coroutine)
        elif not loop.dropped:
            code = coroutine.cr_code
            at = user_line() or f"{code.co_filename}:{code.co_firstlineno}"
            loop.note(f"a call of {coroutine.__qualname__} is never awaited; add await", at)

    warnings._warn_unawaited_coroutine = unawaited  # type: ignore[attr-defined]

    def gather(cls: type, *args: Any, loop: Any = None) -> Any:
        return asyncio.Future.__new__(_Gather if isinstance(loop, Loop) else cls)

    _GatheringFuture.__new__ = staticmethod(gather)
    if sys.version_info < (3, 13):  # later releases report these themselves
        _make_audited(time, "sleep", "time.sleep")
        _make_audited(threading, "_start_new_thread", "_thread.start_new_thread")


def _make_audited(module: types.ModuleType, name: str, event: str) -> None:
    function = getattr(module, name)

    def audited(*args: Any) -> Any:
        _audit(event, args)
        return function(*args)

    # Like a builtin, a partial does not become a method when a class has it as an attribute.
    setattr(module, name, functools.partial(audited))


def _note_collection(phase: str, info: object) -> None:
    global _collector
    _collector = threading.get_ident() if phase == "start" else 0


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event in _BLOCKING and (loop := current()) and _collector != threading.get_ident():
        frame: types.FrameType | None = sys._getframe(1)
        while frame:
            if str(frame.f_globals.get("__name__")).partition(".")[0] in _HARMLESS:
                return
            frame = frame.f_back
        # A library may load its own data when it is first used. ZoneInfo does that without a frame.
        zones = tuple(getattr(sys.modules.get("zoneinfo"), "TZPATH", ()))
        if event != "open" or not ("-packages" in user_line() or str(args[0]).startswith(zones)):
            loop.refuse(_BLOCKING[event])

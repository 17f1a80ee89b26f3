"""The event loop of one run. It has no clock and no I/O, so the host's facts alone decide what happens."""

import asyncio
import collections
import contextlib
import contextvars
import functools
import gc
import inspect
import os
import sys
import sysconfig
import threading
import time
import types
import warnings
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, NoReturn

from ._errors import Failure, describe, is_answer, printable, stack_of

_PACKAGE = os.path.dirname(__file__) + os.sep
_STANDARD = (sysconfig.get_path("stdlib") + os.sep, "<frozen ")
_MAX_CALLBACKS = 2_000_000  # in one step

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


def bug_of(error: BaseException) -> Failure:
    inner = error
    while isinstance(inner, BaseExceptionGroup):
        inner = next((e for e in inner.exceptions if not is_answer(e)), inner.exceptions[0])
    at, trace = "", inner.__traceback__
    while trace:
        if _is_users(file := trace.tb_frame.f_code.co_filename):
            at = f"{file}:{trace.tb_lineno}"
        trace = trace.tb_next
    return {"message": describe(error), "stack": stack_of(error), "bug": True, "at": at}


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


class _Future(asyncio.Future[Any]):
    def add_done_callback(self, fn: Callable[[Any], object], /, *, context: contextvars.Context | None = None) -> None:
        refuse_callback(self.get_loop(), fn)  # type: ignore[arg-type]
        super().add_done_callback(fn, context=context)


class Task(asyncio.Task[Any]):
    context: contextvars.Context
    parent: "Task | None" = None
    at = ""  # the line that has created it
    watched = False  # code has awaited it, directly or through asyncio
    calling = ""  # the line of the step that it waits for

    def add_done_callback(self, fn: Callable[[Any], object], /, *, context: contextvars.Context | None = None) -> None:
        refuse_callback(self.get_loop(), fn)  # type: ignore[arg-type]
        # A callback of the user, such as tasks.discard, waits for nothing.
        if sys._getframe(1).f_code.co_filename.startswith((_PACKAGE, *_STANDARD)):
            self.watched = True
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

    def note(self, message: str, at: str = "") -> None:
        self.bug = self.bug or {"message": printable(message), "bug": True, "at": at or user_line()}

    def refuse(self, message: str, at: str = "") -> NoReturn:
        self.note(message, at)
        raise Bug(message)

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
                self._find_unstarted(task.get_coro())
            elif (error := task.unseen_error) is None:
                self.tasks.pop(task, None)
            elif not is_answer(error) and not isinstance(error, ContinueAsNew):
                self.blame(error)

    def _find_unstarted(self, coroutine: Any) -> None:
        """Finds `paid = is_paid(o)` before a later step runs. An argument may wait, as behind a semaphore."""
        while type(coroutine) is types.CoroutineType:
            if any(map(_is_unstarted, gc.get_referents(coroutine))) and (frame := coroutine.cr_frame):
                code = frame.f_code
                arguments = (*code.co_varnames[: code.co_argcount + code.co_kwonlyargcount], *code.co_freevars)
                for name, value in frame.f_locals.items():
                    if _is_unstarted(value) and name not in arguments:
                        at = f"{code.co_filename}:{frame.f_lineno}"
                        self.note(f"{name} is a call of {value.__qualname__} that is not awaited before this line", at)
            coroutine = coroutine.cr_await

    def drop(self) -> None:
        """Unwinds the tasks. Their cleanup runs, but each wait in it raises GeneratorExit again."""
        self.dropped = True
        for task in list(self.tasks):
            task._log_destroy_pending = False  # type: ignore[attr-defined]
            for _ in range(100):
                # What the cleanup raises has no reader: the run goes on elsewhere, from its history.
                with contextlib.suppress(BaseException):
                    task.context.run(task.get_coro().close)
                    break
        self.tasks.clear()
        self._moved.clear()
        self._ready.clear()

    # What asyncio needs for tasks, gather, TaskGroup, locks and queues.

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        context = contextvars.copy_context() if context is None else context
        handle = asyncio.Handle(callback, args, self, context)
        if not self.dropped:
            self._ready.append((handle, callback, args, context))
        return handle

    def create_future(self) -> asyncio.Future[Any]:
        if self.dropped:
            raise GeneratorExit
        return _Future(loop=self)

    def create_task(self, coro: Any, *, name: str | None = None, context: Any = None, **_: Any) -> Task:
        if self.dropped:
            coro.close()
            raise GeneratorExit
        self.check_may_write()
        context = contextvars.copy_context() if context is None else context
        task = Task(coro if asyncio.iscoroutine(coro) else _awaiting(coro), loop=self, name=name, context=context)
        task.context, task.at, task.parent = context, user_line(), asyncio.current_task(self)  # type: ignore[assignment]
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


def _is_unstarted(value: Any) -> bool:
    return type(value) is types.CoroutineType and inspect.getcoroutinestate(value) == inspect.CORO_CREATED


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
_HARMLESS = ("importlib", "_frozen_importlib", "linecache", "logging", "zoneinfo", "coverage", "pdb", "bdb")
_watching = False
_collector = 0  # the thread in which the garbage collector runs now


def watch() -> None:
    """Makes the interpreter report blocking calls and forgotten coroutines. That has no effect outside of runs."""
    global _watching
    if _watching:
        return
    _watching = True
    sys.addaudithook(_audit)
    gc.callbacks.append(_note_collection)
    warn = warnings._warn_unawaited_coroutine  # type: ignore[attr-defined]

    def unawaited(coroutine: Any) -> None:
        collecting = _collector == threading.get_ident()
        loop = None if collecting else current()  # the collector frees the garbage of all threads
        if loop is None:
            if not collecting or not any(isinstance(o, Owned) for o in gc.get_referents(coroutine)):
                warn(coroutine)
        elif not loop.dropped:
            code = coroutine.cr_code
            at = user_line() or f"{code.co_filename}:{code.co_firstlineno}"
            loop.note(f"a call of {coroutine.__qualname__} is never awaited; add await", at)

    warnings._warn_unawaited_coroutine = unawaited  # type: ignore[attr-defined]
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


class Owned:
    """Belongs to a run. A coroutine that has one as an argument is freed with that run, without a warning."""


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
        if event != "open" or "-packages" not in user_line():  # a library may load its own data when it is first used
            loop.refuse(_BLOCKING[event])

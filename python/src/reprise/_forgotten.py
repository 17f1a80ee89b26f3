"""Finds the coroutines and gathers that a run has made and not awaited.

Each must be awaited in the step that has made it, or be given to a task. Python has no hook for the making of a
coroutine, so this module searches the young objects of CPython's garbage collector. Automatic collections are paused
during a step, because they would move those objects.
"""

import asyncio
import gc
import itertools
import operator
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any, TypeAlias

_MAX_YOUNG_OBJECTS = 50  # each step searches them, so a collection moves them out of its way
# The arguments of a task may be large, so their search has bounds.
_MAX_DEPTH = 3
_MAX_MISSES = 32  # in a row, in one container

_Task: TypeAlias = "asyncio.Task[Any] | None"  # None stands for code outside of tasks, such as a handler


@dataclass(slots=True)
class _Entry:
    thing: Any  # a coroutine, or a future with the attribute `awaited`
    what: str
    at: str
    tasks: set[_Task]  # its maker, or those that have got it as an argument
    handed_over: bool = False


class Unawaited:
    """What one run has still to await. It keeps these things alive, so the garbage collector decides nothing."""

    def __init__(self, note: Callable[[str, str], None]) -> None:
        self.collected: list[Any] = []  # the coroutines that a call of gc.collect has found in this step
        self._note = note
        self._entries: dict[int, _Entry] = {}
        self._excused: list[Any] = []  # a failure has left them, and the code may still await them
        self._failing: set[_Task] = set()  # those that leave a block with an error in this step
        self._maker: _Task = None  # of the coroutines since the last search
        self._has_run = False  # some code, in this step

    def next_step(self, runs_handler: bool) -> None:
        self._maker, self._has_run = None, runs_handler
        self._failing.clear()
        _renew_mark()

    def turn_to(self, task: _Task) -> None:
        """Notes whose code runs next."""
        if self._has_run and task is not self._maker:
            self.find_new()
        self._maker, self._has_run = task, True

    def add(self, future: asyncio.Future[Any], what: str, at: str) -> None:
        self._entries[id(future)] = _Entry(future, what, at, {self._maker})

    def hand_over(self, coroutine: object, task: _Task) -> None:
        """Notes the arguments of a new task, such as work that waits for a semaphore."""
        self._hand_over(gc.get_referents(coroutine), task, _MAX_DEPTH)

    def _hand_over(self, values: Iterable[Any], task: _Task, depth: int) -> bool:
        found, misses = False, 0
        for value in values:
            kind, inner = type(value), None
            if kind is types.CoroutineType:
                self._add_coroutine(value)
            if entry := self._entries.get(id(value)):
                entry.tasks.discard(self._maker)
                entry.tasks.add(task)
                entry.handed_over = True
                inner = gc.get_referents(value) if is_unstarted(value) else None
            elif kind is tuple or kind is list or kind is dict:
                inner = value.values() if kind is dict else value
            if (inner and depth and self._hand_over(inner, task, depth - 1)) or entry:
                found, misses = True, 0
            elif (misses := misses + 1) > _MAX_MISSES:
                break
        return found

    def _add_coroutine(self, coroutine: Any) -> None:
        if sys.version_info < (3, 12) and len(gc.get_referents(coroutine)) <= 3:
            return  # it has no frame, so another thread may be making it, and reading its origin would crash
        if id(coroutine) not in _taken and is_of_a_run(coroutine) and is_unstarted(coroutine):
            _taken.add(id(coroutine))
            file, line, _ = coroutine.cr_origin[0]
            what = f"a call of {coroutine.__qualname__}"
            self._entries[id(coroutine)] = _Entry(coroutine, what, f"{file}:{line}", {self._maker})

    def find_new(self) -> None:
        """Adds the coroutines that were made since the last search."""
        found = _coroutines(0)
        if _mark not in found:  # some thread has collected in spite of the pause
            found = _coroutines(None)
        while self.collected:
            found.append(self.collected.pop())
        for coroutine in found:
            self._add_coroutine(coroutine)
        if gc.get_count()[0] > _MAX_YOUNG_OBJECTS:
            _collect()
        _renew_mark()

    def excuse(self) -> None:
        """Lets the task that runs now leave what it has, because its block fails."""
        self._failing.add(self._maker)

    def check(self) -> None:
        """Notes a bug for the first thing that is forgotten. No code of the run must be ready."""
        self.find_new()
        for key, entry in self._entries.copy().items():
            waits = is_unstarted(entry.thing) if type(entry.thing) is types.CoroutineType else not entry.thing.awaited
            if not waits:
                _release(self._entries.pop(key).thing)
            elif any(task in self._failing or _has_failed(task) for task in entry.tasks):
                self._excused.append(self._entries.pop(key).thing)
            elif not entry.handed_over or all(task is None or task.done() for task in entry.tasks):
                self._note(f"{entry.what} is never awaited; add await, or use asyncio.create_task", entry.at)

    def clear(self) -> None:
        for thing in (*self._excused, *(entry.thing for entry in self._entries.values())):
            _release(thing)
        for table in (self._entries, self._excused, self._failing):
            table.clear()
        self._maker = None


_taken: set[int] = set()  # the coroutines that belong to some run
_mark: Any = None  # while it is young, so are the coroutines that were made after it
_paused = False  # the program wants automatic collections, but a step runs


def _release(thing: Any) -> None:
    _taken.discard(id(thing))
    if is_unstarted(thing):
        thing.close()  # so that Python does not warn


def _has_failed(task: _Task) -> bool:
    return task is not None and task.done() and (task.cancelled() or task._exception is not None)


def is_unstarted(value: Any) -> bool:
    if type(value) is not types.CoroutineType:
        return False
    return not value.cr_suspended and not value.cr_running and value.cr_frame is not None


def is_of_a_run(coroutine: Any) -> bool:
    """Only the thread of the runs notes origins of one frame."""
    return len(coroutine.cr_origin or ()) == 1


def pause_collector() -> None:
    global _paused
    _paused = gc.isenabled()
    gc.disable()


def resume_collector() -> None:
    global _paused
    if _paused:
        gc.enable()
    _paused = False


def _collect() -> None:
    """Starts an automatic collection early. With gc.collect(0), the older generations would never get their turn."""
    young, *older = gc.get_threshold()
    if not _paused or not young:  # the program has turned them off
        gc.collect(0)
        return
    gc.set_threshold(_MAX_YOUNG_OBJECTS, *older)
    gc.enable()
    try:
        _renew_mark()  # any new object starts it
    finally:
        gc.disable()
        gc.set_threshold(young, *older)


async def _nothing() -> None:
    pass


def _renew_mark() -> None:
    global _mark
    _mark = _nothing()
    _mark.close()


def _coroutines(generation: int | None) -> list[Any]:
    # A thread that builds a tuple fails if we hold that. So the list is filled, searched and emptied in one call
    # that runs no Python code, and thus lets no other thread run.
    objects: list[Any] = []
    fill: Iterator[Any] = filter(None, map(objects.extend, map(gc.get_objects, (generation,))))
    search = itertools.compress(objects, map(operator.is_, map(type, objects), itertools.repeat(types.CoroutineType)))
    empty: Iterator[Any] = filter(None, map(list.clear, (objects,)))
    return list(itertools.chain(fill, search, empty))

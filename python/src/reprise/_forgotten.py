"""Finds the coroutines and gathers that a run has made and not awaited.

Each must be awaited in the step that has made it, or be given to a task. Python has no hook for the making of a
coroutine, so this module asks the garbage collector of CPython.
"""

import asyncio
import gc
import itertools
import math
import operator
import sys
import types
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

_MAX_YOUNG_OBJECTS = 50  # each step searches them, so a collection moves them out of its way


@dataclass(slots=True)
class _Entry:
    thing: Any  # a coroutine, or a future with the attribute `awaited`
    what: str
    at: str
    step: int
    tasks: set[int]  # the numbers of those that may be meant to await it
    handed_over: bool = False
    excused: bool = False

    @property
    def lost(self) -> bool:
        # This entry and the call have a reference each. asyncio has one to a future that it has still to end.
        own = 3 if type(self.thing) is not types.CoroutineType and not self.thing.done() else 2
        return sys.getrefcount(self.thing) <= own


class Unawaited:
    """What one run has still to await. It keeps these things alive, so the garbage collector decides nothing."""

    def __init__(self, note: Callable[[str, str], None]) -> None:
        self.step = 0
        self.moved: set[int] = set()  # the tasks that have run in this step
        self.aged: list[Any] = []  # the coroutines that were young when the collector ran in this step
        self._note = note
        self._entries: dict[int, _Entry] = {}

    def next_step(self) -> None:
        self.step, self.moved = self.step + 1, set()

    def add(self, future: asyncio.Future[Any], what: str, at: str) -> None:
        maker = getattr(asyncio.current_task(), "number", 0)
        self._entries[id(future)] = _Entry(future, what, at, self.step, {maker})

    def hand_over(self, coroutine: object, task: int) -> None:
        """Notes the arguments of a new task, such as work that waits for a semaphore."""
        for argument in gc.get_referents(coroutine):
            if type(argument) is types.CoroutineType:
                self.add_coroutine(argument)
            if entry := self._entries.get(id(argument)):
                entry.tasks, entry.handed_over = {task}, True

    def add_coroutine(self, coroutine: Any) -> None:
        if sys.version_info < (3, 12) and len(gc.get_referents(coroutine)) <= 3:
            return  # it has no frame, so another thread may be making it, and reading its origin would crash
        # Only the thread of the runs notes origins of one frame.
        origin = coroutine.cr_origin
        if origin and len(origin) == 1 and id(coroutine) not in _taken and is_unstarted(coroutine):
            _taken.add(id(coroutine))
            what, at = f"a call of {coroutine.__qualname__}", f"{origin[0][0]}:{origin[0][1]}"
            self._entries[id(coroutine)] = _Entry(coroutine, what, at, self.step, self.moved)

    def find_new(self) -> None:
        """Adds the coroutines that this step has made."""
        for coroutine in young_coroutines():
            self.add_coroutine(coroutine)
        while self.aged:
            self.add_coroutine(self.aged.pop())

    def excuse(self, task: int = -1, since: float = math.inf) -> None:
        """Lets a task that has failed leave what it has, or a block what was made since its first step."""
        self.find_new()
        for entry in self._entries.copy().values():
            if (task in entry.tasks or entry.step >= since) and not entry.lost:
                entry.excused = True

    def check(self, completes: bool) -> None:
        """Notes a bug for the first thing that is forgotten. No code of the run must be ready."""
        self.find_new()
        if gc.get_count()[0] > _MAX_YOUNG_OBJECTS:
            gc.collect(0)
        for key, entry in self._entries.copy().items():
            waits = is_unstarted(entry.thing) if type(entry.thing) is types.CoroutineType else not entry.thing.awaited
            if not waits or (entry.excused and entry.lost):
                self._remove(key)
            elif not entry.excused and (completes or entry.lost or not entry.handed_over):
                self._note(f"{entry.what} is never awaited; add await, or use asyncio.create_task", entry.at)

    def clear(self) -> None:
        self.aged.clear()
        for key in list(self._entries):
            self._remove(key)

    def _remove(self, key: int) -> None:
        _taken.discard(key)
        if is_unstarted(thing := self._entries.pop(key).thing):
            thing.close()  # so that Python does not warn


_taken: set[int] = set()  # the coroutines that belong to some run


def is_unstarted(value: Any) -> bool:
    if type(value) is not types.CoroutineType:
        return False
    return not value.cr_suspended and not value.cr_running and value.cr_frame is not None


def young_coroutines() -> list[Any]:
    """Returns those that were made since the last collection."""
    # A thread that builds a tuple fails if we hold that. So the list is filled, searched and emptied in one call
    # that runs no Python code, and thus lets no other thread run.
    young: list[Any] = []
    fill: Iterator[Any] = filter(None, map(young.extend, map(gc.get_objects, (0,))))
    search = itertools.compress(young, map(operator.is_, map(type, young), itertools.repeat(types.CoroutineType)))
    empty: Iterator[Any] = filter(None, map(list.clear, (young,)))
    return list(itertools.chain(fill, search, empty))

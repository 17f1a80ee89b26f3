"""What an orchestrator can do besides calling steps."""

import asyncio
import contextvars
from collections.abc import Awaitable, Callable, Generator, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypeVar, Unpack

from ._blocks import Saga, Scope, enter_later
from ._dropped import read_result
from ._errors import Canceled
from ._fields import RESULT, Reading, Unfit
from ._futures import Future, Wait, ids_of, waiting
from ._options import ActivityOptions, Duration, duration, time_of
from ._run import Pending, Run
from ._shapes import NOTHING, Shape, to_json
from ._values import ANYTHING, shape_of

if TYPE_CHECKING:
    from ._entities import EntityRef
    from ._steps import Activity, Page, Step

T = TypeVar("T")
Item = TypeVar("Item")
Cursor = TypeVar("Cursor")


@dataclass(frozen=True)
class BatchReport:
    done: int = 0
    failed: int = 0


class Log:
    """Writes to the log of the host. It is silent on replay."""

    def __init__(self, run: Run) -> None:
        self._run = run

    def debug(self, message: str, /, **fields: object) -> None:
        self._write("debug", message, fields)

    def info(self, message: str, /, **fields: object) -> None:
        self._write("info", message, fields)

    def warning(self, message: str, /, **fields: object) -> None:
        self._write("warn", message, fields)

    def error(self, message: str, /, **fields: object) -> None:
        self._write("error", message, fields)

    def _write(self, level: str, message: str, fields: dict[str, object]) -> None:
        for name, value in fields.items():
            try:
                fields[name] = ANYTHING.write(value)
            except Unfit:
                fields[name] = repr(value)
        self._run.command("log", to_json({"message": message, "fields": fields}), name=level)


class _Results(Shape):
    """The values of several futures, each with its own type."""

    optional = True

    def __init__(self, futures: Sequence[Future[Any]]) -> None:
        self.futures = futures

    def read(self, data: Any, how: Reading) -> list[Any]:
        return [self._read(future, item) for future, item in zip(self.futures, data or (), strict=True)]

    def _read(self, future: Future[Any], item: Any) -> Any:
        shape, run = future._shape, future._run
        try:
            value, paths = read_result(
                shape, future._how, future._id in run.own, lambda how: shape.read(item, how), lambda: item
            )
        except Unfit as e:
            raise Unfit(f"{future._what}: {e}") from None
        if paths:
            run.lost[str(future._id)] = paths
        return value


class Orchestration:
    """The first argument of an orchestrator. Only the code of its own run may use it."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._tags: dict[str, str] = dict(run.info.get("tags") or {})
        self.task_hub: str = run.info.get("taskHub", "")
        self.version: str = run.info.get("version", "")
        self.log = Log(run)

    @property
    def instance_id(self) -> str:
        return str(self._run.info.get("instanceId", ""))

    @property
    def execution_id(self) -> str:
        return str(self._run.info.get("executionId", ""))

    @property
    def parent(self) -> str | None:
        """The ID of the run that has started this one as its child."""
        return (self._run.info.get("parent") or {}).get("instanceId")

    def now(self) -> datetime:
        """Returns the run's time in UTC. It stands still between two waits, and is the same on replay."""
        run = self._run
        if not run.has_read_time:
            run.command("now")
            run.has_read_time = True
        return time_of(run.now)

    def new_id(self) -> Wait[str]:
        """Gives a unique ID, which is the same on replay."""
        return self._ask("newId", "o.new_id", str)

    def random(self) -> Wait[float]:
        """Gives a number from 0 to 1, which is the same on replay."""
        return self._ask("random", "o.random", float)

    def timer(self, wait: Duration, *, name: str = "") -> Future[None]:
        """Starts a timer. If it has a name, a later release may change its duration."""
        return Future(self._run, self._run.command("timer", duration=duration(wait), name=name), "the timer", NOTHING)

    def sleep(self, wait: Duration, *, name: str = "") -> Wait[None]:
        return self.timer(wait, name=name)._wait("o.sleep")

    def wait_until(self, condition: Callable[[], object]) -> Wait[None]:
        """Waits until a condition on the run's variables holds. The function must only read."""
        run = self._run

        def ask() -> Pending:
            pending = run.ask("until")
            run.conditions[pending.id] = condition, contextvars.copy_context()
            pending.interrupt = lambda: run.meet(pending.id)
            return pending

        def steps(pending: Pending) -> Generator[Any, None, None]:
            while True:
                if (yield from pending.settle()):
                    raise asyncio.CancelledError
                pending.outcome(False)
                if run.holds(condition):  # other code may have run since it held
                    return
                pending = ask()

        first = ask()
        return waiting("o.wait_until", first, steps(first))

    def with_timeout(self, limit: Duration, future: Future[T], *, name: str = "") -> Wait[T]:
        """Waits for a future. After the limit, it cancels it and raises Timeout, unless the step still succeeds."""
        ids_of(self._run, [future])
        return waiting("o.with_timeout", future._ask(duration=duration(limit), name=name))

    def race(self, *futures: Future[Any]) -> Wait[int]:
        """Gives the index of the first future that ends, and cancels the others. A loser takes no message."""
        return self._choose("race", futures)

    def first(self, *futures: Future[Any]) -> Wait[int]:
        """Is like `race`, but cancels nothing."""
        return self._choose("first", futures)

    def all(self, futures: Iterable[Future[T]]) -> Wait[list[T]]:
        """Waits for all futures, even if some fail. It then gives their values, or raises their joined errors."""
        listed = list(futures)
        return waiting("o.all", self._ask_about(listed, "all", _Results(listed), of=ids_of(self._run, listed)))

    def map(self, items: Iterable[Item], start: Callable[[Item], Future[T]], *, limit: int) -> Wait[list[T]]:
        """Starts a step for each item, `limit` at a time. It ends like `all`."""
        run, context = self._run, contextvars.copy_context()
        if isinstance(items, set | frozenset):
            run.refuse("a set has no fixed order; pass sorted(items)")
        listed = list(items)
        started: list[Future[Any]] = []
        pending = self._ask_about(started, "map", _Results(started), count=len(listed), limit=limit)

        def start_item(index: int) -> int:
            if pending.interrupt:
                future: Future[Any] = start(listed[index])
            else:  # the task is canceled, and a wait for an event leaves no trace
                future = Future(run, run.command("event", name="canceled item"), "the item", NOTHING)
                future.cancel()
            started.append(future)
            return ids_of(run, [future])[0]

        run.functions[pending.id] = lambda fact, body: context.run(start_item, fact.get("index", 0))
        return waiting("o.map", pending)

    def batch(
        self,
        pages: "Activity[Cursor, Page[Item, Cursor]]",
        each: "Step[Item, Any]",
        cursor: Cursor,
        /,
        *,
        limit: int,
        tolerate: int = 0,
        **options: Unpack[ActivityOptions],
    ) -> Wait[BatchReport]:
        """Runs `each` for all items of a list of any size. `pages` lists them, and `cursor` is its first input."""
        fields = {"list": pages._target({}), "target": each._target(options), "limit": limit, "tolerate": tolerate}
        pending = self._run.ask("batch", shape_of(BatchReport), RESULT, pages._dump(cursor), **fields)
        return waiting("o.batch", pending)

    def scope(self) -> Scope:
        return Scope(self._run, "scope")

    def within(self, limit: Duration, *, name: str = "") -> Scope:
        """Makes a scope that is canceled after the limit. The waits inside raise Canceled, and the block Timeout."""
        return Scope(self._run, "within", duration=duration(limit), name=name)

    def shielded(self) -> Scope:
        """Makes a scope in which steps still work after a cancellation."""
        return Scope(self._run, "shielded")

    def saga(self) -> Saga:
        return Saga(self._run, "saga")

    def critical(self, *entities: "EntityRef[Any]", enter_within: Duration | None = None) -> Scope:
        """Makes a scope in which only this run can call the entities."""
        limit = {} if enter_within is None else {"duration": duration(enter_within)}
        return Scope(self._run, "critical", entities=[e._address() for e in entities], **limit)

    def without_place(self) -> Scope:
        """Makes a block during which another run can have this one's place in its queue."""
        return Scope(self._run, "withoutPlace")

    def background(self, function: Callable[[], Awaitable[object]]) -> None:
        """Runs a function until the other work of its block has ended. It is then canceled."""
        enter_later(self._run, self._run.ask("block", kind="background").id, function)

    def patched(self, name: str) -> Wait[bool]:
        """Gives False in runs that passed this line before it was added, and True in all others."""
        return self._ask("patched", "o.patched", bool, name=name)

    def recorded(self, step: "Step[Any, Any]") -> Wait[bool]:
        """Gives whether this is the next step in the history. A run that is here for the first time gets False."""
        return self._ask("recorded", "o.recorded", bool, target=step._target({}))

    def deprecate_patch(self, name: str) -> Wait[None]:
        return self._ask("deprecatePatch", "o.deprecate_patch", None, name=name)

    def should_continue_as_new(self) -> Wait[bool]:
        return self._ask("shouldContinueAsNew", "o.should_continue_as_new", bool)

    def set_custom_status(self, value: object) -> None:
        self._run.command("status", ANYTHING.dump(value))

    @property
    def tags(self) -> Mapping[str, str]:
        return dict(self._tags)

    def set_tag(self, name: str, value: str | None) -> None:
        """Sets a tag of the run. None deletes it."""
        self._run.command("tag", b"" if value is None else shape_of(str).dump(value), name=name)
        if value is None:
            self._tags.pop(name, None)
        else:
            self._tags[name] = value

    def _ask(self, op: str, what: str, hint: Any, **fields: Any) -> Wait[Any]:
        return waiting(what, self._run.ask(op, shape_of(hint), **fields))

    def _ask_about(self, futures: Sequence[Future[Any]], op: str, shape: Shape, **fields: Any) -> Pending:
        pending = self._run.ask(op, shape, **fields)

        def cancel() -> None:
            for future in futures:
                future.cancel()

        pending.interrupt = cancel
        return pending

    def _choose(self, op: str, futures: Sequence[Future[Any]]) -> Wait[int]:
        pending = self._ask_about(futures, op, shape_of(int), of=ids_of(self._run, futures))

        def steps() -> Generator[Any, None, int]:
            interrupted = yield from pending.settle()
            if interrupted and not pending.error:  # the cancellation may be what has ended the winner
                winner = futures[pending.value]._look()
                yield from winner.settle()
                if isinstance(winner.error, Canceled):
                    raise asyncio.CancelledError
            return int(pending.outcome(interrupted))

        return waiting(f"o.{op}", pending, steps())

"""Events, queries, updates and streams."""

import contextvars
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, TypeVar, overload

from ._attempts import attempt
from ._connection import Header
from ._dropped import declare_message
from ._errors import Canceled, Timeout, failure_of, is_answer
from ._fields import MESSAGE, Reading, Unfit, replayed
from ._futures import Future, Wait, waiting
from ._loop import refuse_in_orchestrator
from ._options import Duration, duration
from ._orchestration import Orchestration
from ._run import Refused, Run, unfit
from ._shapes import NOTHING, Shape
from ._steps import run_of, tell
from ._typed import NO_INPUT, Typed, dump, must_be_plain, with_input

if TYPE_CHECKING:
    from ._entities import EntityContext

T = TypeVar("T")
In = TypeVar("In")
Out = TypeVar("Out")


class _Stored(Shape):
    """The answer to tryEvent: a list with the data, if there is an event."""

    def __init__(self, data: Shape) -> None:
        self.data = data

    def read(self, data: Any, how: Reading) -> Any:
        absent: Any = None if self.data.optional or self.data.takes_null else {}  # null also stands for no data
        return [self.data.read(absent if item is None else item, how) for item in data or ()]


class Event(Typed, Generic[T]):
    """A message to a run, without an answer: `approved = Event[bool]("approved")`. A wait skips unfit data."""

    def __init__(self, name: str) -> None:
        (self._data,) = self._declare(name, "Data")
        declare_message("event", name, self._data)

    @overload
    def wait(self, o: Orchestration) -> Wait[T]: ...
    @overload
    def wait(self: "Event[None]", o: Orchestration, *, timeout: Duration) -> Wait[bool | None]: ...
    @overload
    def wait(self, o: Orchestration, *, timeout: Duration) -> Wait[T | None]: ...
    def wait(self, o: Orchestration, *, timeout: Duration | None = None) -> Wait[Any]:
        """Waits for the next event of this name. With `timeout`, it gives None if none comes.

        An event without data then gives True if it comes.
        """
        future, what = self.receive(o), f"the wait for {self.name}"
        if timeout is None:
            return future._wait(what)
        pending = future._ask(duration=duration(timeout))

        def steps() -> Generator[Any, None, Any]:
            try:
                data = yield from pending.wait()
            except Timeout as e:
                if isinstance(e, Canceled):
                    raise
                return None
            return True if self._data is NOTHING else data

        return waiting(what, pending, steps())

    def receive(self, o: Orchestration) -> Future[T]:
        """Returns a future of the next event. If it loses a race, or nobody awaits it, it takes none."""
        run = self._expect(o)
        return Future(run, run.command("event", name=self.name), f"the event {self.name}", self._data, MESSAGE)

    def try_receive(self, o: Orchestration) -> Wait[list[T]]:
        """Gives a list with the oldest stored event, or an empty one. It does not wait for an event."""
        pending = self._expect(o).ask("tryEvent", _Stored(self._data), MESSAGE, name=self.name)
        return waiting(f"try_receive of {self.name}", pending)

    @overload
    def send(self, sender: Orchestration, to: str, data: T = ..., /) -> Wait[None]: ...
    @overload
    def send(self, sender: "EntityContext[Any]", to: str, data: T = ..., /) -> None: ...
    def send(self, sender: Any, to: str, data: T = NO_INPUT, /) -> Any:
        """Sends the event to the run with the ID `to`."""
        return tell(sender, "send", f"the sending of {self.name}", self._dump(data), name=self.name, instance=to)

    def _dump(self, data: T) -> bytes:
        return dump(self._data, data, f"the data of {self.name}")

    def _expect(self, o: Orchestration) -> Run:
        run = run_of(o)
        run.messages["event", self.name] = self._data
        return run


class _Question(Typed, Generic[In, Out]):
    def __init__(self, name: str) -> None:
        self._input, self._output = self._declare(name, "Input", "Output")

    def _dump(self, input: In) -> bytes:
        return dump(self._input, input, f"the input of {self.name}")

    def _set(self, o: Orchestration, op: str, function: Callable[..., Any]) -> None:
        must_be_plain(function, f"the handler of {self.name}")
        run, call, context = run_of(o), with_input(function), contextvars.copy_context()

        def answer(body: bytes) -> bytes:
            try:
                input = self._input.load(body, replayed(MESSAGE))
            except Unfit as e:
                raise Refused(unfit(e)) from None
            result = call(input)
            if op != "checkUpdate":
                return dump(self._output, result, f"the result of {self.name}")
            if result is not None:
                raise TypeError(f"the check of {self.name} has returned a value; raise an error to refuse the update")
            return b""

        def handle(fact: Header, body: bytes) -> bytes:
            return run.handle(lambda: context.run(answer, body), reading_only=op != "onUpdate")

        if op != "onQuery":
            run.messages["update", self.name] = self._input
        run.functions[run.command(op, name=self.name)] = handle


class Query(_Question[In, Out]):
    """Reads the variables of a run: `price = Query[None, int]("price")`."""

    def handle(self, o: Orchestration, function: Callable[[In], Out] | Callable[[], Out]) -> None:
        """Sets the function that answers. It must only read."""
        self._set(o, "onQuery", function)


class Asked(Generic[In, Out]):
    """An update that the code has received. Its caller waits for `reply` or `fail`."""

    def __init__(self, update: "Update[In, Out]", run: Run, id: int, input: In) -> None:
        self._update, self._run, self._id = update, run, id
        self.input = input

    def reply(self, result: Out = NO_INPUT) -> None:
        body = dump(self._update._output, result, f"the result of {self._update.name}")
        self._run.command("reply", body, of=[self._id])

    def fail(self, error: Exception) -> None:
        if not is_answer(error):
            raise TypeError(f"an update fails with an error that has a code, not with {error!r}") from error
        self._run.command("reply", of=[self._id], err=failure_of(error, self._run.number))


class _Asking(Shape):
    def __init__(self, update: "Update[Any, Any]", run: Run, id: int) -> None:
        self.update, self.run, self.id, self.optional = update, run, id, update._input.optional

    def read(self, data: Any, how: Reading) -> Any:
        return Asked(self.update, self.run, self.id, self.update._input.read(data, how))


class Update(_Question[In, Out]):
    """Changes the variables of a run, and answers: `set_price = Update[int, int]("set-price")`."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        declare_message("update", name, self._input)

    def check(self, o: Orchestration, function: Callable[[In], None] | Callable[[], None]) -> None:
        """Sets a function that refuses an update by raising an error. It must only read."""
        self._set(o, "checkUpdate", function)

    def handle(self, o: Orchestration, function: Callable[[In], Out] | Callable[[], Out]) -> None:
        """Sets the function that does the update, until its block ends. It may start steps, but cannot wait."""
        self._set(o, "onUpdate", function)

    def receive(self, o: Orchestration) -> Future[Asked[In, Out]]:
        """Returns a future of the next update, for code that needs a step before it can reply."""
        run = run_of(o)
        run.messages["update", self.name] = self._input
        id = run.command("update", name=self.name)
        return Future(run, id, f"the update {self.name}", _Asking(self, run, id), MESSAGE)


@dataclass(frozen=True)
class Item(Generic[T]):
    """An item of a stream. `task` stands for the attempt that wrote it, and is 0 for the orchestrator."""

    value: T
    cursor: str
    task: int
    index: int
    activity: str

    def apply(self, items: "list[Item[T]]") -> None:
        items.append(self)


@dataclass(frozen=True)
class Retraction:
    """Takes back the items of a failed attempt, from `index` on."""

    cursor: str
    task: int
    index: int

    def apply(self, items: list[Item[T]]) -> None:
        items[:] = [item for item in items if item.task != self.task or item.index < self.index]


class Stream(Typed, Generic[T]):
    """Brings output to callers while it is produced: `tokens = Stream[str]("tokens")`."""

    def __init__(self, name: str, *, keep_at_heartbeats: bool = False) -> None:
        (self._item,) = self._declare(name, "Item")
        self._keep = keep_at_heartbeats

    def write(self, item: T) -> None:
        """Adds an item from an activity. It returns before the item is stored; a later write raises an error."""
        refuse_in_orchestrator(f"an orchestrator adds to {self.name} with publish, not with write")
        attempt()._write(self.name, self._keep, self._dump(item))

    def publish(self, o: Orchestration, item: T) -> None:
        """Adds an item from an orchestrator."""
        run_of(o).command("publish", self._dump(item), name=self.name)

    def _dump(self, item: T) -> bytes:
        return dump(self._item, item, f"the item of {self.name}") or b"null"

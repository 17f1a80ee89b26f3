"""Activities, orchestrators and schedules."""

import copy
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import (
    TYPE_CHECKING,
    Annotated,
    Any,
    Generic,
    Literal,
    NoReturn,
    Protocol,
    Self,
    TypeVar,
    Unpack,
    get_origin,
    overload,
)

from ._connection import Header
from ._fields import RESULT, Named
from ._futures import Future, Wait, waiting
from ._loop import ContinueAsNew, refuse_in_orchestrator
from ._options import ActivityOptions, ChildOptions, Duration, Limits, Place, Queue, check_names, wire
from ._orchestration import Orchestration
from ._run import Run
from ._shapes import from_json
from ._typed import NO_INPUT, Typed, dump, is_async, signature, typed, with_input
from ._values import shape_of

if TYPE_CHECKING:
    from ._entities import EntityContext, EntityRef, Operation
    from ._messages import Event

In = TypeVar("In")
Out = TypeVar("Out")
Item = TypeVar("Item")
Cursor = TypeVar("Cursor")
T = TypeVar("T")


@dataclass(frozen=True)
class Page(Generic[Item, Cursor]):
    """What the listing activity of a batch returns. `next` is None or "" on the last page."""

    items: list[Item]
    next: Cursor | None = None


@dataclass(frozen=True)
class Undo(Generic[In, Out]):
    """The input of an undo that needs the result of its step. If `done` is false, that is unknown."""

    input: Annotated[In, Named("Input")]
    output: Annotated[Out | None, Named("Output")] = None
    done: Annotated[bool, Named("Done")] = False


@dataclass(frozen=True)
class Handle(Generic[Out]):
    """The ID of a run, with the type of its result.

    One from Client.start is only for that run. If a later start replaces the run, its result is a CallError.
    """

    id: str
    orchestrator: "Orchestrator[Any, Out]"
    _run: str = field(default="", repr=False, compare=False)


class Step(Typed, Generic[In, Out]):
    """An activity or an orchestrator."""

    def __init__(self, name: str, queue: Queue | None, place: Callable[[In], Place] | None) -> None:
        self._input, self._output = self._declare(name, "Input", "Output")
        self._takes_undo = get_origin(self._hints[0]) is Undo
        self._queue, self._place = queue, place
        self._function: Callable[..., Any] | None = None

    def _bound(self, function: Callable[..., Any], skip: int) -> Self:
        bound = copy.copy(self)
        bound._function = with_input(function, skip)
        bound.__doc__ = function.__doc__
        return bound

    def _target(self, options: Mapping[str, Any]) -> Header:
        raise NotImplementedError

    def _dump(self, input: In) -> bytes:
        return dump(self._input, input, f"the input of {self.name}")

    def _start(self, run: Run, input: In, options: Mapping[str, Any], **fields: Any) -> Future[Out]:
        target = self._target(options)
        id = run.command("start", self._dump(input), target=target, **fields)
        run.messages[target["kind"], self.name] = self._output  # a result may come from outside, too
        return Future(run, id, f"the result of {self.name}", self._output)

    def _binding(self) -> Header:
        return wire({"name": self.name, "queue": self._queue, "places": self._place and True})


class Activity(Step[In, Out]):
    """A step that may do anything. `Activity[Order, Receipt]("card.charge")` describes one without its function.

    `queue` and `place` apply to its jobs. The options apply to each call, unless that has its own.
    """

    def __init__(
        self,
        name: str,
        *,
        limits: Limits | None = None,
        queue: Queue | None = None,
        place: Callable[[In], Place] | None = None,
        **options: Unpack[ActivityOptions],
    ) -> None:
        super().__init__(name, queue, place)
        check_names(options, ActivityOptions)
        self._limits, self._options = limits, wire(options)
        self._is_async = False

    def bind(self, function: Callable[[In], Awaitable[Out] | Out] | Callable[[], Awaitable[Out] | Out]) -> Self:
        """Returns the activity with this function, such as a method or a fake, for a worker or a test."""
        bound = self._bound(function, 0)
        bound._is_async = is_async(function)
        return bound

    def call(self, o: Orchestration, input: In = NO_INPUT, /, **options: Unpack[ActivityOptions]) -> Wait[Out]:
        """Runs the activity. Await the call to get its result."""
        return self._start(run_of(o), input, options)._wait(f"the call of {self.name}")

    def start(self, o: Orchestration, input: In = NO_INPUT, /, **options: Unpack[ActivityOptions]) -> Future[Out]:
        """Is like `call`, but the code may await the result later, or never."""
        return self._start(run_of(o), input, options)

    def job(self) -> "Orchestrator[In, Out]":
        """Returns the orchestrator that runs only this activity."""
        return typed(Orchestrator, self._hints, f"activity:{self.name}")

    def __call__(self, input: In = NO_INPUT, /) -> Any:
        """Calls the function itself, without Reprise."""
        refuse_in_orchestrator(f"the function of {self.name} is called directly; use its method call")
        if self._function is None:
            raise TypeError(f"{self.name} has no function")
        return self._function(input)

    def _target(self, options: Mapping[str, Any]) -> Header:
        check_names(options, ActivityOptions)
        return {"kind": "activity", "name": self.name, "options": self._options | wire(options)}

    def _binding(self) -> Header:
        lists = get_origin(self._hints[1]) is Page
        return super()._binding() | wire({"options": self._options, "limits": self._limits, "lists": lists})


class Orchestrator(Step[In, Out]):
    """A function that survives crashes. `Orchestrator[Order, Receipt]("order.place")` describes one without it.

    Of several versions, new runs get the `default`. `place` gives a run's key in `queue`, and its tags.
    """

    def __init__(
        self,
        name: str,
        *,
        version: str = "",
        default: bool = False,
        queue: Queue | None = None,
        place: Callable[[In], Place] | None = None,
    ) -> None:
        super().__init__(name, queue, place)
        self.version, self._default = version, default

    def bind(
        self, function: Callable[[Orchestration, In], Awaitable[Out]] | Callable[[Orchestration], Awaitable[Out]]
    ) -> Self:
        """Returns the orchestrator with this function, for a worker or a test."""
        if not is_async(function):
            raise TypeError(f"the orchestrator {self.name} must be an async function")
        return self._bound(function, 1)

    def call(self, o: Orchestration, input: In = NO_INPUT, /, **options: Unpack[ChildOptions]) -> Wait[Out]:
        """Runs the orchestrator as a child. Await the call to get its result."""
        return self._start(run_of(o), input, options)._wait(f"the call of {self.name}")

    def start(self, o: Orchestration, input: In = NO_INPUT, /, **options: Unpack[ChildOptions]) -> Future[Out]:
        """Is like `call`, but the code may await the result later."""
        return self._start(run_of(o), input, options)

    @overload
    def start_detached(
        self,
        sender: Orchestration,
        input: In = ...,
        /,
        *,
        send: "tuple[Event[T], T] | None" = ...,
        **options: Unpack[ChildOptions],
    ) -> Wait[str]: ...

    @overload
    def start_detached(
        self, sender: "EntityContext[Any]", input: In = ..., /, **options: Unpack[ChildOptions]
    ) -> None: ...

    def start_detached(self, sender: Any, input: In = NO_INPUT, /, *, send: Any = None, **options: Any) -> Any:
        """Starts a run that may outlive the sender, and gives its ID. It gets `send`, also if it exists already."""
        fields = {"target": self._target(options)}
        if send:
            fields |= {"name": send[0].name, "data": from_json(send[0]._dump(send[1]))}
        return tell(sender, "detach", f"the start of {self.name}", self._dump(input), str, **fields)

    def continue_as_new(self, o: Orchestration, input: In = NO_INPUT, /) -> NoReturn:
        """Ends the function. The run begins again with this input, in this version, and with an empty history."""
        run = run_of(o)
        run.check_current()
        run.next_input = lambda: self._dump(input)
        raise ContinueAsNew(self.version, run.next_input())

    def handle(self, id: str) -> Handle[Out]:
        """Returns the handle of a run that was started elsewhere."""
        return Handle(id, self)

    def __call__(self, o: Orchestration, input: In = NO_INPUT, /) -> Wait[Out]:
        """Runs the function as a part of the calling run, and not as a child."""
        if self._function is None:
            raise TypeError(f"{self.name} has no function")
        return self._function(o, input)  # type: ignore[no-any-return]

    def _target(self, options: Mapping[str, Any]) -> Header:
        check_names(options, ChildOptions)
        return {"kind": "orchestrator", "name": self.name, "version": self.version, "options": wire(options)}

    def _binding(self) -> Header:
        return super()._binding() | {"version": self.version, "default": self._default}


def run_of(o: Orchestration) -> Run:
    if not isinstance(o, Orchestration):
        raise TypeError(f"the first argument must be the Orchestration, not {type(o).__name__}")
    return o._run


def tell(sender: Any, op: str, what: str, body: bytes, answer: Any = None, **fields: Any) -> Any:
    """Sends a message from an orchestrator, which must await that, or from an operation."""
    if hasattr(sender, "_tell"):
        return sender._tell(op, body, **fields)
    return waiting(what, run_of(sender).ask(op, shape_of(answer), RESULT, body, **fields))


class _ActivityDecorator(Protocol):
    @overload
    def __call__(self, function: Callable[[In], Wait[Out]], /) -> Activity[In, Out]: ...
    @overload
    def __call__(self, function: Callable[[In], Out], /) -> Activity[In, Out]: ...
    @overload
    def __call__(self, function: Callable[[], Wait[Out]], /) -> Activity[None, Out]: ...
    @overload
    def __call__(self, function: Callable[[], Out], /) -> Activity[None, Out]: ...


class _OrchestratorDecorator(Protocol):
    @overload
    def __call__(self, function: Callable[[Orchestration, In], Awaitable[Out]], /) -> Orchestrator[In, Out]: ...
    @overload
    def __call__(self, function: Callable[[Orchestration], Awaitable[Out]], /) -> Orchestrator[None, Out]: ...


def must_be_name(name: object, decorator: str) -> None:
    if not isinstance(name, str):
        # A name that follows the function would strand the open runs at each renaming.
        raise TypeError(f'give the name that histories store: @{decorator}("{getattr(name, "__name__", "name")}")')


def activity(
    name: str,
    *,
    limits: Limits | None = None,
    queue: Queue | None = None,
    place: Callable[[Any], Place] | None = None,
    **options: Unpack[ActivityOptions],
) -> _ActivityDecorator:
    """Makes a function an activity. A plain one runs in a thread, and an async one in the worker's event loop."""
    must_be_name(name, "reprise.activity")

    def declare(function: Callable[..., Any], /) -> Any:
        hints = signature(function, 0)
        return typed(Activity, hints, name, limits=limits, queue=queue, place=place, **options).bind(function)

    return declare


def orchestrator(
    name: str,
    *,
    version: str = "",
    default: bool = False,
    queue: Queue | None = None,
    place: Callable[[Any], Place] | None = None,
) -> _OrchestratorDecorator:
    """Makes an async function an orchestrator."""
    must_be_name(name, "reprise.orchestrator")

    def declare(function: Callable[..., Any], /) -> Any:
        hints = signature(function, 1)
        return typed(Orchestrator, hints, name, version=version, default=default, queue=queue, place=place).bind(
            function
        )

    return declare


class Schedule:
    """Starts an orchestrator at fixed times, or signals an operation to `entity`. Give it to a worker."""

    def __init__(
        self,
        name: str,
        target: "Orchestrator[In, Any] | Operation[Any, In, Any]",
        input: In = NO_INPUT,
        *,
        entity: "EntityRef[Any] | None" = None,
        cron: str | None = None,
        every: Duration | None = None,
        zone: str | None = None,
        input_template: str | None = None,
        if_missed: Literal["latest", "all", "none"] | None = None,
        if_running: Literal["skip", "queue", "cancel", "allow"] | None = None,
    ) -> None:
        self.name = name
        times = {"cron": cron, "every": every, "zone": zone, "if_missed": if_missed, "if_running": if_running}
        self._binding = wire({"name": name, "input_template": input_template, **times})
        if isinstance(target, Orchestrator) != (entity is None):
            raise TypeError(f"the schedule {name} needs an orchestrator, or an operation and its entity")
        self._binding["target"] = target._target({}) if isinstance(target, Orchestrator) else target._target(entity)
        if (input is not None or input_template is None) and (body := target._dump(input)):
            self._binding["input"] = from_json(body)

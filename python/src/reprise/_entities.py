"""Entities: small pieces of durable state, whose operations run one at a time."""

import copy
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, Protocol, Self, TypeVar, overload

from ._connection import Header, pack
from ._errors import failure_of, is_answer
from ._fields import INPUT, RESULT, Unfit
from ._futures import Future, Wait
from ._loop import bug_of, failed
from ._options import milliseconds, time_of, wire
from ._orchestration import Orchestration
from ._run import BLOCK, Refused, unfit
from ._shapes import from_json, to_json
from ._steps import Step, must_be_name, run_of, tell
from ._typed import NO_INPUT, Typed, dump, must_be_plain, signature, typed, with_input

State = TypeVar("State")
In = TypeVar("In")
Out = TypeVar("Out")


class EntityContext(Generic[State]):
    """The first argument of an operation. Change or replace `state`; an error discards all changes and messages."""

    def __init__(self, question: Header, state: State) -> None:
        self.state = state
        self.key: str = question["target"].get("key", "")
        self._question = question
        self._commands: list[bytes] = []
        self._ids = 0
        self._deleted = False

    def now(self) -> datetime:
        return time_of(self._question.get("now", 0))

    def new_id(self) -> str:
        self._ids += 1
        return str(uuid.uuid5(uuid.NAMESPACE_OID, f"{self._question['info']['newId']}/{self._ids}"))

    def delete(self) -> None:
        """Deletes the entity when the operation has succeeded."""
        self._deleted = True

    def _tell(self, op: str, body: bytes, **fields: Any) -> None:
        self._commands.append(pack({"op": op, "to": self._question["to"], **fields}, body))


class _OperationDecorator(Protocol[State]):
    @overload
    def __call__(self, function: Callable[[EntityContext[State], In], Out], /) -> "Operation[State, In, Out]": ...
    @overload
    def __call__(self, function: Callable[[EntityContext[State]], Out], /) -> "Operation[State, None, Out]": ...


class Entity(Typed, Generic[State]):
    """A kind of entity: `account = Entity[int]("account")`. A new one has the zero value, or `initial`."""

    def __init__(self, name: str, *, initial: Callable[[], State] | State | None = None) -> None:
        (self._state,) = self._declare(name, "State")
        first = self._state.zero if initial is None else initial
        self._initial: Callable[[], Any] = first if callable(first) else lambda: copy.deepcopy(first)
        self._operations: list[Operation[State, Any, Any]] = []
        try:
            self._state.dump(self._initial())
        except Unfit as e:
            raise TypeError(f"the entity {name} has no first state ({e}); give it the option initial") from None

    def key(self, key: str) -> "EntityRef[State]":
        return EntityRef(self, key)

    def operation(self, name: str) -> _OperationDecorator[State]:
        """Makes a function an operation. A worker that gets the entity runs all of them."""
        must_be_name(name, "entity.operation")

        def declare(function: Callable[..., Any], /) -> Any:
            operation = typed(Operation, (*self._hints, *signature(function, 1)), self, name).bind(function)
            self._operations.append(operation)
            return operation

        return declare


@dataclass(frozen=True)
class EntityRef(Generic[State]):
    """The address of one entity."""

    entity: Entity[State]
    key: str

    def _address(self) -> Header:
        if not isinstance(self.key, str):
            raise TypeError(f"the key of {self.entity.name} must be a str, not {type(self.key).__name__}")
        return {"entity": self.entity.name, "key": self.key}


class _OnEntity(Step[In, Out]):
    def __init__(self, operation: "Operation[Any, In, Out]", target: Header) -> None:
        self._hints, self._address = operation._hints[1:], target
        super().__init__(operation.name, None, None)

    def _target(self, options: Mapping[str, Any]) -> Header:
        return self._address | {"options": wire(options)}

    def _start(self, run: Any, input: In, options: Mapping[str, Any], **fields: Any) -> Future[Out]:
        run.check_current()
        return super()._start(run, input, options, section=BLOCK.get().section, **fields)


class Operation(Typed, Generic[State, In, Out]):
    """An operation. `Operation[int, int, int](account, "deposit")` describes one without its function."""

    def __init__(self, entity: Entity[State], name: str) -> None:
        _, self._input, self._output = self._declare(name, "State", "Input", "Output")
        self.entity = entity
        self._function: Callable[..., Any] | None = None

    def bind(self, function: Callable[[EntityContext[State], In], Out] | Callable[[EntityContext[State]], Out]) -> Self:
        """Returns the operation with this function, for a worker or a test."""
        must_be_plain(function, f"the operation {self.name}")
        bound = copy.copy(self)
        bound._function = with_input(function, 1)
        return bound

    def call(self, o: Orchestration, entity: EntityRef[State], input: In = NO_INPUT, /) -> Wait[Out]:
        """Runs the operation. Await the call to get its result."""
        return self.start(o, entity, input)._wait(f"the call of {self.name}")

    def start(self, o: Orchestration, entity: EntityRef[State], input: In = NO_INPUT, /) -> Future[Out]:
        """Is like `call`, but the code may await the result later."""
        run = run_of(o)
        run.check_current()
        id = run.command("start", self._dump(input), target=self._target(entity), section=BLOCK.get().section)
        return Future(run, id, f"the result of {self.name}", self._output)

    def on(self, entity: EntityRef[State]) -> "Step[In, Out]":
        """Returns the operation on one entity as a step or an undo for a saga."""
        return _OnEntity(self, self._target(entity))

    @overload
    def signal(
        self, sender: Orchestration, entity: EntityRef[State], input: In = ..., /, *, at: datetime | None = ...
    ) -> Wait[None]: ...

    @overload
    def signal(
        self, sender: EntityContext[Any], entity: EntityRef[State], input: In = ..., /, *, at: datetime | None = ...
    ) -> None: ...

    def signal(
        self, sender: Any, entity: EntityRef[State], input: In = NO_INPUT, /, *, at: datetime | None = None
    ) -> Any:
        """Sends the operation, now or for a later time, and does not wait for it."""
        fields = {"target": self._target(entity), "time": milliseconds(at) if at else 0}
        return tell(sender, "signal", f"the signal {self.name}", self._dump(input), **fields)

    def _dump(self, input: In) -> bytes:
        return dump(self._input, input, f"the input of {self.name}")

    def _target(self, entity: EntityRef[State] | None) -> Header:
        if not isinstance(entity, EntityRef) or entity.entity.name != self.entity.name:
            raise TypeError(f"{self.name} needs the address of an entity {self.entity.name}, from its method key")
        return {"kind": "operation", "name": self.name, **entity._address()}

    def _operate(self, question: Header, body: bytes) -> bytes:
        """Returns the frames that answer the question `operate`."""
        idle: Header = {"op": "idle", "to": question["to"]}
        try:
            input = self._input.load(body, INPUT)
        except Unfit as e:
            return pack(idle | {"err": unfit(e)})
        try:
            return self._apply(question, input, idle)
        except Refused as e:
            return pack(idle | {"err": e.failure, "kind": "state"})
        except BaseException as e:
            return pack(failed(idle, failure_of(e) if is_answer(e) else bug_of(e)))

    def _apply(self, question: Header, input: In, idle: Header) -> bytes:
        assert self._function
        shape, what = self.entity._state, f"the state of {self.entity.name}"
        stored = None if question.get("state") is None else to_json(question["state"])

        def load(whole: bool) -> Any:
            try:
                return self.entity._initial() if stored is None else shape.load(stored, INPUT if whole else RESULT)
            except Unfit as e:
                raise Refused(unfit(e)) from None

        context = EntityContext(question, load(whole=False))
        before = None if stored is None else dump(shape, context.state, what)
        result = dump(self._output, self._function(context, input), f"the result of {self.name}")
        if context._deleted:
            idle = idle | {"delete": True}
        elif (after := dump(shape, context.state, what)) != before:
            load(whole=True)  # an operation that only reads may ignore a field, but one that writes would lose it
            idle = idle | {"state": from_json(after)}
        return b"".join((*context._commands, pack(idle, result)))

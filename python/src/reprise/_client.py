"""Starts runs, and talks to them. SyncClient runs the methods of Client without an event loop."""

import functools
import io
import json
import threading
import weakref
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator, Mapping
from datetime import datetime
from typing import IO, Any, Concatenate, ParamSpec, Self, TypeVar, Unpack

from ._connection import Connection, Request
from ._entities import EntityRef, Operation
from ._fields import RESULT, Unfit
from ._loop import refuse_in_orchestrator
from ._messages import Event, Item, Query, Retraction, Stream, Update
from ._options import Settings, StartOptions, check_names, wire
from ._shapes import Blob, Shape, from_json
from ._steps import Handle, Orchestrator
from ._typed import NO_INPUT
from ._values import ANYTHING

In = TypeVar("In")
Out = TypeVar("Out")
State = TypeVar("State")
T = TypeVar("T")
P = ParamSpec("P")

_BLOB_PIECE_BYTES = 256 << 10


class _Connected:
    _blocking = False
    _attempt = 0
    _settings: Settings | None = None  # while the client has a host of its own

    def __init__(self, **settings: Unpack[Settings]) -> None:
        refuse_in_orchestrator("an orchestrator cannot use a client; do that in an activity")
        self._settings, self._replacing = settings, threading.Lock()
        self._connect(settings)

    def _connect(self, settings: Settings) -> None:
        self._connection = Connection(settings)
        self._close: Callable[[], object] = weakref.finalize(self, self._connection.close)

    @classmethod
    def _on(cls, connection: Connection, attempt: int = 0) -> Self:
        client = cls.__new__(cls)
        client._connection, client._attempt, client._close = connection, attempt, lambda: None
        return client

    def close(self) -> None:
        """Ends the client's host. Open calls raise HostError."""
        self._settings = None
        self._close()

    def _request(self, name: str, params: Mapping[str, Any], body: bytes = b"") -> Request:
        refuse_in_orchestrator("an orchestrator cannot use a client; do that in an activity")
        if self._connection.reason and (settings := self._settings) is not None:
            with self._replacing:
                if self._connection.reason:  # the host has died, or belongs to the parent process
                    self._close()
                    self._connect(settings)
        header = {"name": name, "params": wire(params), "attempt": self._attempt}
        return Request(self._connection, self._blocking, header, body)

    async def _ask(self, name: str, params: Mapping[str, Any], body: bytes = b"") -> bytes:
        with self._request(name, params, body) as request:
            return await request.receive()

    async def _items(self, name: str, params: Mapping[str, Any], read: Callable[[bytes], T]) -> AsyncGenerator[T, None]:
        with self._request(name, params) as request:
            while True:
                body = await request.receive()
                if request.done:
                    return
                yield read(body)
                request.send("next")


class Client(_Connected):
    """Starts runs and talks to them, through a host of its own. Make one for the whole program.

    It is safe for concurrent use. Canceling a call ends only the wait, and not the run.
    """

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    async def start(
        self,
        orchestrator: Orchestrator[In, Out],
        input: In = NO_INPUT,
        /,
        *,
        send: tuple[Event[T], T] | None = None,
        **options: Unpack[StartOptions],
    ) -> Handle[Out]:
        """Returns when the start is stored. The run gets the event in `send`, also if it exists already."""
        check_names(options, StartOptions)
        params: dict[str, Any] = {"name": orchestrator.name, "version": orchestrator.version, **options}
        if send:
            params |= {"event": send[0].name, "data": from_json(send[0]._dump(send[1]))}
        started = json.loads(await self._ask("start", params | {"handle": True}, orchestrator._dump(input)))
        return Handle(started["id"], orchestrator, started["run"])

    async def result(self, run: Handle[Out], /) -> Out:
        """Waits for the end of a run. If it has not completed, this raises its error, which is also Ended."""
        body = await self._ask("result", {"id": run.id, "run": run._run})
        return _load(run.orchestrator._output, body, f"the result of {run.id}")  # type: ignore[no-any-return]

    async def execute(
        self, orchestrator: Orchestrator[In, Out], input: In = NO_INPUT, /, **options: Unpack[StartOptions]
    ) -> Out:
        """Starts a run, and waits for its result."""
        return await Client.result(self, await Client.start(self, orchestrator, input, **options))

    async def status(self, run: Handle[Any] | str, /) -> dict[str, Any]:
        """Returns the answer of the operation GetInstance."""
        return dict(from_json(await self._ask("status", {"id": _id(run)})))

    async def raise_event(
        self, run: Handle[Any] | str, event: Event[T], data: T = NO_INPUT, /, *, message_id: str | None = None
    ) -> None:
        """Returns when the event is stored. A second message with the same ID has no effect."""
        await self._ask("raise", {"id": _id(run), "name": event.name, "message_id": message_id}, event._dump(data))

    async def query(self, run: Handle[Any] | str, query: Query[In, Out], input: In = NO_INPUT, /) -> Out:
        body = await self._ask("query", {"id": _id(run), "name": query.name}, query._dump(input))
        return _load(query._output, body, f"the result of {query.name}")  # type: ignore[no-any-return]

    async def update(
        self, run: Handle[Any] | str, update: Update[In, Out], input: In = NO_INPUT, /, *, message_id: str | None = None
    ) -> Out:
        params = {"id": _id(run), "name": update.name, "message_id": message_id}
        body = await self._ask("update", params, update._dump(input))
        return _load(update._output, body, f"the result of {update.name}")  # type: ignore[no-any-return]

    async def cancel(self, run: Handle[Any] | str, /, reason: str = "") -> None:
        """Asks the run to end, and returns when that is stored."""
        await Client.do(self, "Cancel", {"instanceId": _id(run)} | ({"reason": reason} if reason else {}))

    async def terminate(self, run: Handle[Any] | str, /, reason: str = "") -> None:
        """Ends the run at once, without any cleanup."""
        await Client.do(self, "Terminate", {"instanceId": _id(run)} | ({"reason": reason} if reason else {}))

    async def signal(
        self,
        entity: EntityRef[State],
        operation: Operation[State, In, Any],
        input: In = NO_INPUT,
        /,
        *,
        at: datetime | None = None,
        message_id: str | None = None,
    ) -> None:
        """Sends an operation, and does not wait for it."""
        params = _operation(entity, operation) | {"at": at, "message_id": message_id}
        await self._ask("signal", params, operation._dump(input))

    async def call(
        self,
        entity: EntityRef[State],
        operation: Operation[State, In, Out],
        input: In = NO_INPUT,
        /,
        *,
        message_id: str | None = None,
    ) -> Out:
        body = await self._ask(
            "call", _operation(entity, operation) | {"message_id": message_id}, operation._dump(input)
        )
        return _load(operation._output, body, f"the result of {operation.name}")  # type: ignore[no-any-return]

    async def state(self, entity: EntityRef[State], /) -> State | None:
        """Returns the state of an entity, or None if that does not exist."""
        body = await self._ask("state", entity._address())
        return _load(entity.entity._state, body, f"the state of {entity.entity.name}") if body else None

    def read(
        self,
        run: Handle[Any] | str,
        stream: Stream[T],
        /,
        *,
        after: str | None = None,
        final_only: bool = False,
        no_wait: bool = False,
    ) -> AsyncGenerator[Item[T] | Retraction, None]:
        """Yields the items of a stream until the run has ended. `after` is the cursor of an item that you have got."""

        def read(body: bytes) -> Item[T] | Retraction:
            item = from_json(body)
            place = item["cursor"], item.get("task", 0), item.get("index", 0)
            if item["kind"] == "retract":
                return Retraction(*place)
            return Item(stream._item.read(item.get("value"), RESULT), *place, item.get("activity", ""))

        params = {"id": _id(run), "name": stream.name, "after": after, "final_only": final_only, "no_wait": no_wait}
        return self._items("read", params, read)

    async def write_blob(self, content: bytes | IO[bytes], /) -> Blob:
        """Stores bytes, or the rest of an open file."""
        source = io.BytesIO(content) if isinstance(content, bytes) else content
        with self._request("writeBlob", {}) as request:
            while True:
                body = await request.receive()
                if request.done:
                    return Blob(json.loads(body))
                request.send("item", source.read(_BLOB_PIECE_BYTES))

    def read_blob(self, blob: Blob, /) -> AsyncGenerator[bytes, None]:
        """Yields the content of a blob in pieces."""
        return self._items("readBlob", {"name": blob}, bytes)

    async def token(self) -> str:
        """In an activity, returns the token with which another program completes it. Then raise Pending."""
        return str(json.loads(await self._ask("token", {})))

    async def do(self, operation: str, request: Mapping[str, Any], /) -> Any:
        """Calls any operation of the HTTP API, such as "Rewind", and returns its answer."""
        return from_json(await self._ask("do", {"name": operation}, ANYTHING.dump(request)))


def finish(steps: Coroutine[Any, Any, T] | Any) -> T:
    """Runs a coroutine whose requests block, so that it never suspends."""
    try:
        steps.send(None)
    except StopIteration as e:
        return e.value  # type: ignore[no-any-return]
    raise AssertionError("a blocking call has suspended")


def _sync(
    method: Callable[Concatenate[Client, P], Coroutine[Any, Any, T]],
) -> "Callable[Concatenate[SyncClient, P], T]":
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **options: P.kwargs) -> T:
        return finish(method(self, *args, **options))

    return call


def _sync_items(
    method: Callable[Concatenate[Client, P], AsyncGenerator[T, None]],
) -> "Callable[Concatenate[SyncClient, P], Generator[T, None, None]]":
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **options: P.kwargs) -> Generator[T, None, None]:
        items = method(self, *args, **options)
        try:
            while True:
                yield finish(anext(items))
        except StopAsyncIteration:
            pass
        finally:
            finish(items.aclose())

    return call


class SyncClient(_Connected):
    """A Client for code without an event loop. Its methods block, and it is safe for concurrent use."""

    _blocking = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    start = _sync(Client.start)
    result = _sync(Client.result)
    execute = _sync(Client.execute)
    status = _sync(Client.status)
    raise_event = _sync(Client.raise_event)
    query = _sync(Client.query)
    update = _sync(Client.update)
    cancel = _sync(Client.cancel)
    terminate = _sync(Client.terminate)
    signal = _sync(Client.signal)
    call = _sync(Client.call)
    state = _sync(Client.state)
    read = _sync_items(Client.read)
    write_blob = _sync(Client.write_blob)
    read_blob = _sync_items(Client.read_blob)
    token = _sync(Client.token)
    do = _sync(Client.do)


def _id(run: Handle[Any] | str) -> str:
    return run.id if isinstance(run, Handle) else run


def _operation(entity: EntityRef[Any], operation: Operation[Any, Any, Any]) -> dict[str, Any]:
    return {name: value for name, value in operation._target(entity).items() if name != "kind"}


def _load(shape: Shape, body: bytes, what: str) -> Any:
    try:
        return shape.load(body, RESULT)
    except Unfit as e:
        raise Unfit(f"{what} does not fit its type: {e}") from None

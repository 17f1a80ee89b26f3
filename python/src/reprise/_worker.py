"""Runs a program's code for a cluster."""

import asyncio
import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Unpack

from ._attempts import Attempts
from ._bindings import Binding, Bindings
from ._connection import Connection, Header, Request, call_in, pack
from ._errors import CallError, Error, HostError
from ._options import Duration, Settings, wire
from ._runs import Runs
from ._shapes import from_json, to_json


class Worker:
    """Runs activities, orchestrators and entities, and declares queues and schedules.

    `program` names this build of the code, for canaries and `reprise list --release`. The default is a hash of its
    source files. `activities` limits the attempts at a time. With `preflight`, the worker takes no work if its code
    does not fit the open runs. `health_address` serves /readyz and /metrics.
    """

    def __init__(
        self,
        code: Iterable[Binding],
        *,
        name: str | None = None,
        program: str | None = None,
        labels: Mapping[str, str] | None = None,
        activities: int | None = None,
        stop_grace: Duration | None = None,
        grace: Duration | None = None,
        preflight: bool = False,
        health_address: str | None = None,
        **settings: Unpack[Settings],
    ) -> None:
        self._bindings = Bindings(code)
        self._settings: Mapping[str, Any] = settings
        self._spec = wire({"name": name, "labels": labels, "activities": activities, "stop_grace": stop_grace})
        self._spec |= wire({"grace": grace, "preflight": preflight, "health_address": health_address})
        self._spec |= {"program": program or self._bindings.program(), "bindings": self._bindings.describe()}
        self._stopped = False
        self._stop: Callable[[], None] = lambda: None
        self.connected = threading.Event()  # is set once the worker has reached the cluster

    def run(self) -> None:
        """Serves until SIGTERM, SIGINT or `stop`, in a new event loop. A second signal ends the program at once."""
        with _signals(self.stop):
            asyncio.run(self.serve())

    async def serve(self) -> None:
        """Serves in the running event loop, until `stop`. Canceling its task also begins a planned stop.

        It raises HostError if the host refuses the code, or dies. It leaves signals to the program.
        """
        connection = Connection(self._settings)
        try:
            await self._serve_on(connection)
        finally:
            connection.close()

    def stop(self) -> None:
        """Begins a planned stop: running attempts get `stop_grace` to finish. Any thread may call it."""
        self._stopped = True
        self._stop()

    async def preflight(self) -> dict[str, Any]:
        """Replays the open runs with this code, and changes nothing. In the report, `fits` and `text` sum it up."""
        connection = Connection(self._settings)
        try:
            with self._answering(connection), self._request(connection, "preflight") as request:
                return dict(from_json(await request.receive()))
        finally:
            connection.close()

    async def _serve_on(self, connection: Connection) -> None:
        loop = asyncio.get_running_loop()
        stop = pack({"op": "request", "to": connection.listen(lambda frame: None), "name": "stop"})
        with self._answering(connection), self._request(connection, "serve") as request:
            # A signal handler must not write: it may have interrupted a write.
            self._stop = lambda: call_in(loop, connection.send, stop)
            if self._stopped:
                self._stop()
            canceled = False
            while not request.done:
                try:
                    await request.receive()
                except asyncio.CancelledError:
                    if canceled:
                        raise
                    canceled = True
                    self._stop()
                except HostError:
                    if not canceled:
                        raise
                except (CallError, Error) as e:
                    raise HostError(str(e)) from None
                else:
                    self.connected.set()
            if canceled:
                raise asyncio.CancelledError

    def _request(self, connection: Connection, name: str) -> Request:
        return Request(connection, False, {"name": name}, to_json(self._spec))

    @contextlib.contextmanager
    def _answering(self, connection: Connection) -> Iterator[None]:
        loop = asyncio.get_running_loop()
        runs = Runs(connection, loop, self._bindings)
        attempts = Attempts(connection, loop, self._bindings.activities)

        def take(header: Header, body: bytes) -> None:
            if not attempts.take(header, body):
                runs.take(header, body)

        connection.serve = take
        try:
            yield
        finally:
            connection.close()  # first, so that no canceled attempt becomes a result
            attempts.abandon()
            runs.close()


@contextlib.contextmanager
def _signals(stop: Callable[[], None]) -> Iterator[None]:
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    numbers, worker = (signal.SIGTERM, signal.SIGINT), os.getpid()

    def handle(got: int, frame: object) -> None:
        for number in numbers:
            signal.signal(number, signal.SIG_DFL)
        if os.getpid() == worker:
            stop()
        else:  # a forked child, as of multiprocessing, has inherited the handler
            signal.raise_signal(got)

    before = [signal.signal(number, handle) for number in numbers]
    try:
        yield
    finally:
        for number, handler in zip(numbers, before, strict=True):
            signal.signal(number, handler)

"""Tests orchestrators without a server, in simulated time.

def test_order() -> None:
    with Environment([place, charge.bind(lambda order: Receipt("r1"))]) as env:
        assert env.execute(place, Order(4200)) == Receipt("r1")
"""

import asyncio
import concurrent.futures
import contextvars
import threading
from collections.abc import Iterable
from datetime import datetime

from ._attempts import _current
from ._bindings import Binding, last_of_each
from ._client import Client, SyncClient, finish
from ._connection import Connection
from ._options import Duration, duration, time_of
from ._shapes import from_json
from ._worker import Worker

__all__ = ["Environment"]

_STOP_SECONDS = 10  # a fake may hang, or block its loop


class Environment(SyncClient):
    """A node in memory that runs the given code, and a client of it. To fake an activity, pass `activity.bind(fake)`.

    A later binding replaces an earlier one of the same name.
    Time jumps ahead while a call waits and no activity runs. If a run is parked or a step keeps failing, calls raise.
    """

    def __init__(self, code: Iterable[Binding]) -> None:
        self._worker = Worker(last_of_each(code), program="test")
        self._connection = Connection({"test": True})
        self._ended: concurrent.futures.Future[None] = concurrent.futures.Future()
        context = contextvars.copy_context()  # a new thread would lack what the modules have set
        self._thread = threading.Thread(target=context.run, args=(self._serve,), name="reprise-test", daemon=True)
        self._thread.start()
        self._worker.connected.wait()
        if self._ended.done():
            self._ended.result()

    @property
    def async_client(self) -> Client:
        """The same node, for code under test that takes a Client."""
        return Client._on(self._connection)

    def sleep(self, wait: Duration) -> None:
        """Lets simulated time pass. In a plain fake, it makes that attempt take so long."""
        attempt = _current.get(None)
        client = attempt.sync_client if attempt else self
        finish(client._ask("sleep", {"duration": duration(wait)}))

    def now(self) -> datetime:
        """Returns the simulated time. It begins on 1 January 2000."""
        return time_of(from_json(finish(self._ask("now", {}))))

    def close(self) -> None:
        """Stops the node. It raises HostError for a fault that no call has reported, such as a parked run."""
        self._worker.stop()
        self._thread.join(_STOP_SECONDS)
        fault = self._ended.exception() if self._ended.done() else None
        self._connection.close()
        if fault:
            raise fault

    def __exit__(self, *raised: object) -> None:
        if raised[0] is None:
            self.close()
        else:  # the test has failed already
            self._connection.close()

    def _serve(self) -> None:
        try:
            asyncio.run(self._worker._serve_on(self._connection))
        except BaseException as e:
            self._ended.set_exception(e)
        finally:
            self._worker.connected.set()

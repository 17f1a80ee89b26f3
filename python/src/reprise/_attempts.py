"""Runs activities: plain ones in threads, and async ones as tasks."""

import asyncio
import contextvars
import inspect
import queue
import threading
from collections.abc import Callable
from datetime import timedelta
from typing import TYPE_CHECKING, Any, TypeVar

from ._connection import Connection, Header, call_in, pack
from ._context import own_copy
from ._errors import CallError, Canceled, Error, Failure, describe, error_of, failure_of, stack_of
from ._fields import INPUT, RESULT, Unfit
from ._loop import refuse_in_orchestrator
from ._options import duration
from ._run import unfit
from ._shapes import to_json
from ._typed import dump
from ._values import ANYTHING, shape_of

if TYPE_CHECKING:
    from ._client import Client, SyncClient
    from ._steps import Activity

T = TypeVar("T")

_MAX_UNCONFIRMED_BYTES = 1 << 20  # of one attempt's stream items
_current: contextvars.ContextVar["Attempt"] = contextvars.ContextVar("reprise.attempt")


def attempt() -> "Attempt":
    """Returns the attempt of the activity that calls it."""
    refuse_in_orchestrator("reprise.attempt() is for activities")
    try:
        return _current.get()
    except LookupError:
        raise RuntimeError("no activity runs here; a thread of your own needs contextvars.copy_context()") from None


class Attempt:
    """One execution of an activity. It is safe for concurrent use."""

    def __init__(self, connection: Connection, number: int, info: Header) -> None:
        self._connection, self._to, self._info = connection, number, info
        self.number: int = info.get("number", 0)
        self.fence: str = info.get("fence", "")  # it sorts in the order of the attempts
        self.instance_id: str = info.get("instanceId", "")
        self.task_hub: str = info.get("taskHub", "")
        self.stopping = False  # the worker has begun a planned stop
        self._used: set[str] = set()
        self._changed = threading.Condition()  # guards the fields below
        self._aborted: Failure | None = None  # the reason
        self._on_abort: Callable[[], None] | None = None
        self._writes: dict[int, int] = {}  # the sizes of those that the host has not confirmed
        self._unconfirmed_bytes = self._last_write = 0
        self._refused: Failure | None = None  # the first write that has failed
        self._last_frame: bytes | None = None  # the function has returned
        self._succeeded = False

    @property
    def key(self) -> str:
        """The idempotency key. It is the same in all attempts of one call."""
        return str(self._use("key", "key"))

    @property
    def step_key(self) -> str:
        """In an undo, the idempotency key of the step that it takes back."""
        return str(self._use("key", "stepKey") or "")

    def progress(self, hint: type[T]) -> T | None:
        """Returns the value of an earlier attempt's last heartbeat."""
        saved = self._use("progress", "progress")
        return None if saved is None else shape_of(hint).load(to_json(saved), RESULT)

    def heartbeat(self, progress: object = None) -> None:
        """Reports that the attempt is alive, and saves its progress. It raises Canceled like `check`."""
        self._send("heartbeat", b"" if progress is None else dump(ANYTHING, progress, "the progress"))
        self.check()

    def spent(self, units: int) -> None:
        """Tells the activity's limiter what the attempt has really cost."""
        self._send("spent", count=shape_of(int).write(units))

    @property
    def canceled(self) -> bool:
        """Is true once the attempt is not needed any more. An async activity is also canceled as a task."""
        return self._aborted is not None

    def check(self) -> None:
        """Raises Canceled if the attempt is not needed any more."""
        if self._aborted is not None:
            raise Canceled(self._aborted["message"])

    def sleep(self, wait: timedelta) -> None:
        """Blocks a plain activity like time.sleep, but raises Canceled as soon as it is canceled."""
        if self._connection.simulated:
            from ._client import finish

            self.check()
            try:
                finish(self.sync_client._ask("sleep", {"duration": duration(wait)}))
            except (CallError, Error):  # the attempt's end has cut it short, and its abort follows
                with self._changed:
                    self._changed.wait_for(lambda: self.canceled)
        else:
            with self._changed:
                self._changed.wait_for(lambda: self.canceled, wait.total_seconds())
        self.check()

    @property
    def client(self) -> "Client":
        """A client for an async activity. A repeated attempt does not repeat the messages that it sends."""
        from ._client import Client

        return Client._on(self._connection, self._to)

    @property
    def sync_client(self) -> "SyncClient":
        """The same for a plain activity."""
        from ._client import SyncClient

        return SyncClient._on(self._connection, self._to)

    def _use(self, name: str, field: str) -> Any:
        if name not in self._used:
            self._used.add(name)
            self._send("used", name=name)
        return self._info.get(field)

    def _send(self, op: str, body: bytes = b"", **fields: Any) -> None:
        if self._last_frame is not None:
            raise RuntimeError("the attempt is used after its function has returned")
        self._connection.send(pack({"op": op, "to": self._to, **fields}, body))

    def _write(self, name: str, keep: bool, body: bytes) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._unconfirmed_bytes < _MAX_UNCONFIRMED_BYTES or self.canceled)
            self.check()
            if self._refused:
                raise error_of(self._refused, self._to)
            id = self._last_write = self._last_write + 1
            self._writes[id] = size = len(body) + 100  # with its header
            self._unconfirmed_bytes += size
        self._send("write", body, name=name, keep=keep, id=id)

    def _take(self, header: Header) -> None:
        """Handles a frame of the host."""
        with self._changed:
            if header["op"] == "stopping":
                self.stopping = True
            elif header["op"] == "resume":
                self._unconfirmed_bytes -= self._writes.pop(header["id"])
                self._refused = self._refused or header.get("err")
            elif header["op"] == "abort" and self._aborted is None:
                self._aborted = {"message": "the attempt is not needed any more"} | header.get("err", {})
                if self._on_abort:
                    self._on_abort()
            self._changed.notify_all()


class Attempts:
    """The attempts of one worker. The reading thread calls `take`."""

    def __init__(
        self, connection: Connection, loop: asyncio.AbstractEventLoop, bound: dict[str, "Activity[Any, Any]"]
    ) -> None:
        self._connection, self._loop, self._bound = connection, loop, bound
        self._context = own_copy(contextvars.copy_context())
        self._open: dict[int, Attempt] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._threads = _Threads()
        self._returns: list[bytes] = []  # of async activities; only the event loop uses it
        # Only the end of the event loop cancels this task, as when asyncio.run's main function has raised.
        self._canary = loop.create_task(asyncio.Event().wait(), name="reprise")

    def take(self, header: Header, body: bytes) -> bool:
        """Handles the frame if it is one of an attempt."""
        number = header.get("to", 0)
        if header["op"] == "attempt":
            a = self._open[number] = Attempt(self._connection, number, header.get("info", {}))
            activity, context = self._bound[header["name"]], own_copy(self._context)
            context.run(_current.set, a)
            if activity._is_async:
                call_in(self._loop, self._begin_task, a, activity, body, None, context)
            else:
                self._threads.run(lambda: context.run(self._run_plain, a, activity, body))
            return True
        if (known := self._open.get(number)) is None:
            return header["op"] in ("abort", "stopping")  # it has crossed the return
        known._take(header)
        if known._last_frame is not None:
            # This thread must not write, because it could then wait for a host that waits for it.
            self._threads.run(lambda: self._end(known))
        return True

    def abandon(self) -> None:
        """Cancels all attempts, because the host is gone."""
        for a in list(self._open.values()):
            a._take({"op": "abort", "err": {"message": "the worker has stopped"}})
        self._threads.close()
        self._canary.cancel()

    def _run_plain(self, a: Attempt, activity: "Activity[Any, Any]", body: bytes) -> None:
        try:
            result = _call(activity, body)
        except BaseException as e:
            self._finish(a, activity, None, e)
            return
        if inspect.isawaitable(result):  # as from a lambda or a decorator
            call_in(self._loop, self._begin_task, a, activity, body, result, contextvars.copy_context())
        else:
            self._finish(a, activity, result, None)

    def _begin_task(self, a: Attempt, activity: "Activity[Any, Any]", body: bytes, begun: Any, context: Any) -> None:
        async def run() -> None:
            with a._changed:
                a._on_abort = lambda: call_in(self._loop, task.cancel)
                if a.canceled:
                    a._on_abort()
            result = error = None
            try:
                result = await (_call(activity, body) if begun is None else begun)
            except (GeneratorExit, KeyboardInterrupt):
                raise
            except BaseException as e:
                error = e
            if not self._canary.cancelling():
                self._finish(a, activity, result, error)

        def ended(_: object) -> None:
            self._tasks.discard(task)
            if a._last_frame is None:  # the program is ending, which is no result: another worker gets the attempt
                self._connection.close(f"the program has canceled the task of the activity {activity.name}")

        task = self._loop.create_task(run(), name=f"activity {activity.name}", context=context)
        self._tasks.add(task)
        task.add_done_callback(ended)

    def _finish(self, a: Attempt, activity: "Activity[Any, Any]", result: Any, error: BaseException | None) -> None:
        header: Header = {"op": "return", "to": a._to}
        try:
            if error is None:
                frame = pack(header, activity._output.dump(result))
            else:
                frame = pack(header | {"err": _failure(a, error)})
        except Exception as e:
            if error is None or isinstance(e, Unfit):  # it has given its answer, so it must not run again
                frame = pack(header | {"err": unfit(Unfit(str(e))), "kind": "result"})
            else:
                frame = pack(header | {"err": {"message": describe(e), "stack": stack_of(e), "bug": True}})
        with a._changed:
            a._last_frame, a._on_abort = frame, None
            a._succeeded = error is None
        self._end(a)

    def _end(self, a: Attempt) -> None:
        """Returns the outcome once all writes are confirmed. An attempt whose item was refused has not succeeded."""
        with a._changed:
            if a._writes or a._last_frame is None or self._open.pop(a._to, None) is None:
                return
        if a._refused and a._succeeded and not a.canceled:
            self._connection.send(
                pack({"op": "return", "to": a._to, "err": failure_of(error_of(a._refused, a._to), a._to)})
            )
        elif asyncio._get_running_loop() is not self._loop:
            self._connection.send(a._last_frame)
        else:  # the attempts that end in one round of the loop share one write
            if not self._returns:
                self._loop.call_soon(self._send_returns)
            self._returns.append(a._last_frame)

    def _send_returns(self) -> None:
        frames, self._returns = self._returns, []
        self._connection.send(b"".join(frames))


class _UnfitInput(Exception):
    pass


def _call(activity: "Activity[Any, Any]", body: bytes) -> Any:
    try:
        input = activity._input.load(body, INPUT)
    except Unfit as e:
        raise _UnfitInput from e
    return activity(input)


def _failure(a: Attempt, error: BaseException) -> Failure:
    if isinstance(error, _UnfitInput) and isinstance(error.__cause__, Unfit):
        return unfit(error.__cause__)
    if a._aborted and isinstance(error, Canceled | asyncio.CancelledError):
        # The host has the cause. A code from here would count as an answer of the service.
        return {"message": a._aborted["message"], "ref": a._aborted.get("ref", 0)}
    return failure_of(error, a._to)


class _Threads:
    """A pool that grows as needed; the host limits the attempts. Its threads do not keep the program alive."""

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)

    def run(self, work: Callable[[], None]) -> None:
        self._work.put(work)
        if not self._idle.acquire(blocking=False):
            threading.Thread(target=self._serve, name="reprise-activity", daemon=True).start()

    def close(self) -> None:
        self._work.put(None)

    def _serve(self) -> None:
        while work := self._work.get():
            work()
            del work
            self._idle.release()
        self._work.put(None)

"""Starts the host, and exchanges frames with it. docs/internals/host.md describes them."""

import asyncio
import contextlib
import importlib.metadata
import itertools
import json
import os
import queue
import shutil
import struct
import subprocess
import threading
import weakref
from collections.abc import Callable, Mapping
from typing import Any, TypeAlias

from ._errors import HostError, call_error_of
from ._options import wire
from ._shapes import to_json
from ._version import VERSION

Header: TypeAlias = dict[str, Any]
Frame: TypeAlias = tuple[Header, bytes]

_LENGTHS = struct.Struct("<II")
_MAX_FRAME_BYTES = 256 << 20  # the host ends at a larger one
_HELLO_SECONDS = 60


def pack(header: Header, body: bytes = b"") -> bytes:
    head = to_json(header)
    if len(head) + len(body) > _MAX_FRAME_BYTES:
        raise ValueError(f"a value of {len(head) + len(body)} bytes is too large; pass it as a blob")
    return b"".join((_LENGTHS.pack(len(head), len(body)), head, body))


def find_host() -> str:
    if chosen := os.environ.get("REPRISE_BINARY"):
        return chosen
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        for file in importlib.metadata.files("reprise-cli") or ():
            if file.name in ("reprise", "reprise.exe") and os.path.isfile(path := str(file.locate())):
                return path
    if found := shutil.which("reprise"):
        return found
    raise HostError("cannot find the program reprise; install the package reprise-cli, or set REPRISE_BINARY")


class Connection:
    """A running host. It is safe for concurrent use.

    `serve` gets the frames that belong to no request. The reading thread calls it, so it must not block.
    """

    def __init__(self, settings: Mapping[str, Any]) -> None:
        self.serve: Callable[[Header, bytes], None] = lambda header, body: None
        self.simulated = bool(settings.get("test"))  # its time is
        self._numbers = itertools.count(-1, -1)
        self._write_lock = threading.Lock()
        self._lock = threading.Lock()  # guards the two fields below
        self._requests: dict[int, Callable[[Frame | None], None]] = {}
        self.reason: str | None = None  # why the host is gone
        hello = pack({"op": "hello", "version": VERSION}, to_json(wire(settings)))
        program = find_host()
        try:
            # In a session of its own, the host does not get the terminal's Ctrl-C. The program decides how it stops.
            self._host = subprocess.Popen(
                [program, "host"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, start_new_session=True
            )
        except OSError as e:
            raise HostError(f"start the host {program}: {e}") from e
        assert self._host.stdin and self._host.stdout
        self._in, self._out = self._host.stdin, self._host.stdout
        _open.add(self)
        greeting: queue.SimpleQueue[Frame | None] = queue.SimpleQueue()
        self._requests[0] = greeting.put
        self._reader = threading.Thread(target=self._read, name="reprise-reader", daemon=True)
        self._reader.start()
        try:
            self.send(hello)
            answer = greeting.get(timeout=_HELLO_SECONDS)
            if answer is None:
                raise HostError(f"{self.reason}; is {program} of release {VERSION}?")
            if err := answer[0].get("err"):
                raise HostError(f"the host refuses this program: {err.get('message')}")
        except BaseException as e:
            self._host.kill()
            self.close()
            if isinstance(e, queue.Empty):
                raise HostError(f"the host {program} has not answered within {_HELLO_SECONDS} seconds") from None
            raise
        self.forget(0)

    def send(self, frames: bytes) -> None:
        """Writes whole frames. If the host is gone, they are dropped: the reading thread tells all who wait."""
        with self._write_lock:
            rest = memoryview(frames)
            try:
                while rest and not self._in.closed:
                    rest = rest[self._in.write(rest) :]
            except BrokenPipeError:
                pass
            except BaseException:
                self.reason = self.reason or "the connection to the host was interrupted within a frame"
                self._in.close()
                raise

    def listen(self, deliver: Callable[[Frame | None], None]) -> int:
        """Returns the number of a new request. `deliver` gets its frames, and None if the host is gone."""
        with self._lock:
            if self.reason:
                raise HostError(self.reason)
            number = next(self._numbers)
            self._requests[number] = deliver
            return number

    def forget(self, number: int) -> None:
        self._requests.pop(number, None)

    def close(self, reason: str = "the connection to the host is closed") -> None:
        """Ends the host at once."""
        self.reason = self.reason or reason
        if self not in _open:
            return
        if self._write_lock.acquire(timeout=5):
            self._in.close()
            self._write_lock.release()
        if threading.current_thread() is not self._reader:
            self._reader.join(5)
            if self._reader.is_alive():
                self._host.kill()

    def _read(self) -> None:
        fault = ""
        try:
            with open(self._out.fileno(), "rb", buffering=1 << 16, closefd=False) as pipe:
                while len(lengths := pipe.read(_LENGTHS.size)) == _LENGTHS.size:
                    head_size, body_size = _LENGTHS.unpack(lengths)
                    if head_size + body_size > _MAX_FRAME_BYTES:
                        raise ValueError(f"{lengths!r} does not begin a frame")
                    head, body = pipe.read(head_size), pipe.read(body_size)
                    if len(head) + len(body) < head_size + body_size:
                        break
                    header = json.loads(head.decode())
                    if header.get("to", 0) >= 0 and header["op"] != "hello":
                        self.serve(header, body)
                    elif deliver := self._requests.get(header.get("to", 0)):
                        deliver((header, body))
        except Exception as e:
            fault = f"read from the host: {e!r}"
            self._host.kill()
        status = self._host.wait()
        how = f"was killed by signal {-status}" if status < 0 else f"has exited with code {status}"
        with self._lock:
            self.reason = self.reason or fault or f"the host {how}; standard error has its log"
            waiting = list(self._requests.values())
        _open.discard(self)
        with self._write_lock:
            self._in.close()
        self._out.close()
        for deliver in waiting:
            deliver(None)

    def _leave_to_parent(self) -> None:
        self.reason = "the host belongs to the parent process; make a new client after a fork"
        self._lock, self._write_lock = threading.Lock(), threading.Lock()
        self._host.returncode = 0  # it is no child of this process
        self._in.close()
        self._out.close()


_open: weakref.WeakSet[Connection] = weakref.WeakSet()


def _after_fork() -> None:
    """Closes the child's copies of the pipes, which would keep the host alive when the program has died."""
    for connection in list(_open):
        connection._leave_to_parent()
    _open.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


class Request:
    """One call of the host. If it is `blocking`, its coroutines never suspend, so they need no event loop."""

    def __init__(self, connection: Connection, blocking: bool, header: Header, body: bytes = b"") -> None:
        self._connection, self._attempt = connection, header.get("attempt", 0)
        self._inbox: queue.SimpleQueue[Frame | None] | asyncio.Queue[Frame | None]  # the host sends one at a time
        if blocking:
            self._inbox = queue.SimpleQueue()
            self._number = connection.listen(self._inbox.put)
        else:
            self._inbox = inbox = asyncio.Queue[Frame | None]()
            loop = asyncio.get_running_loop()
            self._number = connection.listen(lambda frame: call_in(loop, inbox.put_nowait, frame))
        self.done = False
        try:
            connection.send(pack({"op": "request", "to": self._number, **header}, body))
        except BaseException:
            connection.forget(self._number)
            raise

    def __enter__(self) -> "Request":
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.forget(self._number)
        if not self.done:
            self.send("abort")

    def send(self, op: str, body: bytes = b"") -> None:
        self._connection.send(pack({"op": op, "to": self._number}, body))

    async def receive(self) -> bytes:
        """Returns the body of the next frame. If that was the reply, `done` is true."""
        frame = await self._inbox.get() if isinstance(self._inbox, asyncio.Queue) else self._inbox.get()
        self.done = frame is None or frame[0]["op"] == "reply"
        if frame is None:
            raise HostError(self._connection.reason)
        if err := frame[0].get("err"):
            raise call_error_of(err, self._attempt)
        return frame[1]


def call_in(loop: asyncio.AbstractEventLoop, function: Callable[..., object], *args: Any) -> None:
    with contextlib.suppress(RuntimeError):  # the loop is closed, so nobody waits any more
        loop.call_soon_threadsafe(function, *args)

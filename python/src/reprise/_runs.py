"""The thread that runs all orchestrators and operations of a worker, one step at a time."""

import asyncio
import contextvars
import queue
import threading
from collections.abc import Callable
from typing import Any

from ._bindings import Bindings
from ._connection import Connection, Frame, Header, call_in, pack
from ._context import own_copy
from ._dropped import dropped_from, ignores_fields
from ._fields import INPUT, Unfit, replayed
from ._loop import bug_of, failed, watch
from ._options import Place
from ._orchestration import Orchestration
from ._run import Block, Refused, Run, unfit
from ._typed import dump
from ._values import shape_of

_PONG = pack({"op": "pong"})
_WRITE_BYTES = 8 << 10  # about 25 steps, so the host soon has work again


class Runs:
    def __init__(self, connection: Connection, loop: asyncio.AbstractEventLoop, bindings: Bindings) -> None:
        watch()
        self._connection, self._loop, self._bindings = connection, loop, bindings
        self._context = own_copy(contextvars.copy_context())
        self._runs: dict[int, Run] = {}
        self._inbox: queue.SimpleQueue[Frame | None] = queue.SimpleQueue()  # each run has at most one fact here
        self._thread = threading.Thread(target=self._serve, name="reprise-runs", daemon=True)
        self._thread.start()

    def take(self, header: Header, body: bytes) -> None:
        self._inbox.put((header, body))

    def close(self) -> None:
        self._inbox.put(None)

    def _serve(self) -> None:
        answers = b""  # those to facts that have piled up share one write
        while frame := self._inbox.get():
            header, body = frame
            try:
                answers += self._answer(header, body)
            except BaseException as e:
                answers += pack(failed({"op": "idle", "to": header.get("to", 0)}, bug_of(e)))
            if answers and (self._inbox.empty() or len(answers) >= _WRITE_BYTES):
                self._connection.send(answers)
                answers = b""
            del frame, body  # they may be large
        while self._runs:
            self._runs.popitem()[1].drop()

    def _answer(self, header: Header, body: bytes) -> bytes:
        number = header.get("to", 0)
        match header["op"]:
            case "resume" | "enter" | "item" | "handle":
                run = self._runs[number]
                return run.context.run(run.step, header, body)
            case "run":
                run = self._runs[number] = Run(number, self._connection.send, own_copy(self._context))  # type: ignore[abstract]  # the methods that it lacks refuse
                return run.context.run(run.step, header, body, lambda: self._begin(run, header, body))
            case "drop":
                if dropped := self._runs.pop(number, None):
                    dropped.drop()
                return b""
            case "ping":
                # The answer passes this thread and the activities' loop, so it proves that both move.
                call_in(self._loop, self._connection.send, _PONG)
                return b""
            case "operate":
                target = header["target"]
                operation = self._bindings.operations[target["entity"], target["name"]]
                return own_copy(self._context).run(operation._operate, header, body)
            case "fits":
                return own_copy(self._context).run(self._check, header, body)
            case "nextInput":
                return _reply(number, self._runs[header["run"]].next_input)
            case "place":
                return _reply(number, lambda: own_copy(self._context).run(self._place, header, body))
        raise ValueError(f"the host has sent the unknown frame {header['op']!r}")

    def _begin(self, run: Run, fact: Header, body: bytes) -> None:
        orchestrator = self._bindings.orchestrators[fact["name"], fact.get("version", "")]
        try:
            input = orchestrator._input.load(body, replayed(INPUT))
        except Unfit as e:
            raise Refused(unfit(e)) from None

        def output(value: Any) -> bytes:
            return dump(orchestrator._output, value, f"the result of {orchestrator.name}")

        run.enter(Block(0), lambda: orchestrator(Orchestration(run), input), output)

    def _check(self, question: Header, body: bytes) -> bytes:
        kind, name = question["kind"], question["name"]
        idle, shape = {"op": "idle", "to": question["to"]}, None
        try:
            if kind == "state":
                self._bindings.entities[name]._state.load(body, INPUT)
            elif (run := self._runs.get(question.get("run", 0))) and (shape := run.messages.get((kind, name))):
                return pack(idle, dropped_from(shape, body))
        except Unfit as e:
            # A class that ignores fields must not wait for a release that has them.
            return pack(idle | {"err": unfit(e)}, b"[]" if shape and ignores_fields(shape) else b"")
        return pack(idle)

    def _place(self, question: Header, body: bytes) -> bytes:
        name, bindings = question["name"], self._bindings
        is_job = question["kind"] == "activity"
        step = bindings.activities[name] if is_job else bindings.orchestrators[name, question.get("version", "")]
        assert step._place
        return dump(shape_of(Place), step._place(step._input.load(body, INPUT)), f"the place of {name}")


def _reply(number: int, answer: Callable[[], bytes]) -> bytes:
    try:
        return pack({"op": "idle", "to": number}, answer())
    except Refused as e:
        return pack({"op": "idle", "to": number, "err": e.failure})

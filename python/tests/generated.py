"""Runs the programs that internal/testing/outcomes generates, as a worker.

Its interpret.go is the model, and explains the report.
"""

import asyncio
import contextlib
import dataclasses
import http.client
import json
import os
import sys
import threading
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any
from urllib.parse import urlsplit

import reprise
from reprise import Orchestration

SETTINGS = json.loads(sys.argv[1])
SHORT_LIMIT, LAG, LONG_LIMIT = (timedelta(milliseconds=SETTINGS[name]) for name in ("ShortLimit", "Lag", "LongLimit"))
RETRY = reprise.Retry(SETTINGS["Attempts"], "100ms")


@dataclass
class Step:
    Do: str
    Path: str
    With: list[str] = field(default_factory=list)
    Steps: "list[Step]" = field(default_factory=list)

    def has(self, *some: str) -> bool:
        return any(feature == self.Do or feature in self.With for feature in some)

    @property
    def program(self) -> str:
        return self.Path.split(".")[0]


@dataclass
class Job:
    Path: str
    Steps: list[Step]
    Seen: dict[str, dict[str, Any]] = field(default_factory=dict)
    Kept: list[str] = field(default_factory=list)


@dataclass
class Call:
    Path: str
    After: str = ""
    Time: int = 0
    Keyless: bool = False
    Beats: bool = False


@dataclass
class Entry:
    Path: str
    Instance: str
    Receipt: str = ""
    Void: bool = False


@dataclass
class Account:
    Entries: list[Entry] = field(default_factory=list)


class GivenUp(reprise.Error, code="outcomes.given_up"): ...


class Refused(reprise.Error, code="outcomes.refused"): ...


class Busy(reprise.Error, code="outcomes.busy"): ...


class NoAnswer(reprise.Error, code="outcomes.no_answer"): ...


passed = reprise.Stream[str]("passed")
account = reprise.Entity[Account]("account")


def tell(*words: str) -> None:
    """The test reads these lines. They let fates strike."""
    os.write(1, "\t".join(words).encode() + b"\n")


class Progress:
    """What the tasks of an execution share."""

    def __init__(self, o: Orchestration, seen: dict[str, dict[str, Any]]) -> None:
        self.o, self.seen, self.ended = o, seen, 0
        # The package does not say whether a scope is canceled, so this says whether any step was.
        self.canceled = any(saw.get("Canceled") for saw in seen.values())

    def of(self, path: str) -> dict[str, Any]:
        return self.seen.setdefault(path, {})

    def fail(self, path: str, error: reprise.Error) -> None:
        causes = 1
        for code, bit in SETTINGS["Causes"].items():
            if code in error.codes or (" " in code and code in str(error)):
                causes |= bit
        self.of(path).update(Error=str(error)[:200], Causes=causes)
        self.canceled = self.canceled or isinstance(error, reprise.Canceled)

    @contextlib.contextmanager
    def noting(self, path: str) -> Iterator[None]:
        """Notes the outcome of the code inside as that of a step."""
        try:
            yield
        except reprise.Error as e:
            self.fail(path, e)
            self.leave(path)
            raise
        self.leave(path)

    def leave(self, path: str) -> None:
        self.ended += 1
        self.of(path).update(To=self.o.now().isoformat(), Ended=self.ended, Canceled=self.canceled)


@dataclass(frozen=True)
class Frame:
    """What the interpreter knows at a step."""

    o: Orchestration
    run: Progress
    saga: reprise.Saga
    saga_path: str
    saga_steps: list[str]
    last: str = ""
    racers: list[tuple[Step, reprise.Future[Any]]] | None = None  # of the Select that the step is a case of


@reprise.orchestrator("interpret")
async def interpret(o: Orchestration, job: Job) -> list[str]:
    tell("run", job.Path, o.instance_id, o.parent or "")
    run = Progress(o, job.Seen)
    end = next((i for i, s in enumerate(job.Steps) if s.Do == "Continue"), len(job.Steps))
    try:
        kept = job.Kept + await in_saga(run, job.Path, job.Steps[:end])
    except reprise.Error as e:
        run.fail(job.Path, e)
        o.set_custom_status(run.seen)
        raise
    if end < len(job.Steps):
        o.set_custom_status(run.seen)
        tell("Reached", job.Steps[end].Path)
        tell("Passed", job.Steps[end].Path)
        interpret.continue_as_new(o, Job(job.Path, job.Steps[end + 1 :], run.seen, kept))
    run.of(job.Path)
    o.set_custom_status(run.seen)
    return kept


async def in_saga(run: Progress, path: str, steps: list[Step], last: str = "") -> list[str]:
    paths: list[str] = []
    given_up = {}
    try:
        async with run.o.saga() as saga:
            try:
                return await sequence(Frame(run.o, run, saga, path, paths, last), steps)
            except reprise.Error:
                given_up["GivenUp"] = run.o.now().isoformat()
                raise
    except reprise.Error as e:
        for saw in map(run.of, paths):
            named = saw.get("ToCheck", False) or isinstance(e, reprise.CompensationError)
            saw.update(given_up, SagaFailed=True, ToCheck=named)
        raise


async def sequence(f: Frame, steps: list[Step]) -> list[str]:
    kept = []
    for s in steps:
        kept += await step(f, s)
        f = dataclasses.replace(f, last=f.run.of(s.Path).get("Receipt") or "")
    return kept


async def step(f: Frame, s: Step) -> list[str]:
    """Runs a step with the options that all kinds have."""
    tell("Reached", s.Path)
    f.run.of(s.Path)["From"] = f.o.now().isoformat()
    try:
        with f.run.noting(s.Path):
            async with scope_of(f.o, s):
                kept = await perform(f, s)
    except reprise.Error:
        tell("Passed", s.Path)
        if s.has("Caught"):
            return []
        raise
    tell("Passed", s.Path)
    return kept


def scope_of(o: Orchestration, s: Step) -> reprise.Scope | contextlib.nullcontext[None]:
    if s.has("Within"):
        return o.within(SHORT_LIMIT)
    if s.has("Scoped"):
        return o.scope()
    return o.shielded() if s.has("Shielded") else contextlib.nullcontext()


async def perform(f: Frame, s: Step) -> list[str]:
    o, saw = f.o, f.run.of(s.Path)
    match s.Do:
        case "Charge" | "Mail" | "Check":
            return await activity(f, s)
        case "Book" | "Peek":
            return await operation(f, s)
        case "Signal":
            await signal.signal(o, account.key(s.program), Entry(s.Path, o.instance_id))
        case "Child":
            return await begin(f, s, interpret, recall, Job(s.Path, s.Steps), child_options_of(s)) or []
        case "Event":
            saw["Receipt"] = await wait(f, s, reprise.Event[str](s.Path).receive(o))
        case "Update":
            asked = await reprise.Update[str, str](s.Path).receive(o)
            saw.update(Asked=asked.input, Receipt=f"{s.Path}#{o.now().timestamp()}")
            asked.reply(saw["Receipt"])
        case "Sleep":
            await wait(f, s, o.timer(LAG / 2))
        case "Silence":
            with contextlib.suppress(reprise.Timeout):
                await o.with_timeout(LAG, reprise.Event[None]("objection").receive(o))
        case "Fail":
            raise GivenUp("the program gives up")
        case "Sequence":
            return await sequence(f, s.Steps)
        case "Saga":
            return await in_saga(f.run, s.Path, s.Steps, f.last)
        case "FanIn":
            return [r for kept in await asyncio.gather(*(step(f, branch) for branch in s.Steps)) for r in kept]
        case "Parallel" | "Race":
            return await parallel(f, s)
        case "Select":
            return await select(f, s.Steps)
        case "Fallback":
            for first in s.Steps[:-1]:
                with contextlib.suppress(reprise.Error):
                    return await step(f, first)
            return await step(f, s.Steps[-1])
        case "Background":
            o.background(lambda: unawaited(f, s.Steps))
        case _:
            raise TypeError(f"step {s.Path} cannot be a {s.Do}")
    return []


async def activity(f: Frame, s: Step) -> list[str]:
    call = Call(s.Path, f.last if s.has("Chained") else "", Keyless=s.Do == "Check", Beats=s.has("Heartbeat"))
    if s.has("Dated"):
        call.Time = int(f.o.now().timestamp() * 1000)
    undo = reprise.Activity[Call, None]("refund", local=s.has("LocalUndo"))
    got = f.run.of(s.Path)["Receipt"] = await begin(f, s, act, undo, call, options_of(s))
    if not got or s.Do == "Check":
        return []
    passed.publish(f.o, f"{s.Path} {got}")
    passed.publish(f.o, s.Path)
    f.run.of(s.Path)["Announced"] = True
    return [got]


async def operation(f: Frame, s: Step) -> list[str]:
    ref, entry = account.key(s.program), Entry(s.Path, f.o.instance_id)
    if s.has("NoUndo", "Peek"):
        got = await wait(f, s, (book if s.Do == "Book" else peek).start(f.o, ref, entry))
    else:
        got = await begin(f, s, book.on(ref), unbook.on(ref), entry, {})
    f.run.of(s.Path)["Receipt"] = got
    return [got] if got and s.Do == "Book" else []


async def begin(f: Frame, s: Step, action: Any, undo: Any, input: object, options: dict[str, Any]) -> Any:
    """Starts an action, as a step of the saga if it has an undo, and waits for it."""
    if s.has("NoUndo", "Check"):
        return await wait(f, s, action.start(f.o, input, **options))
    future, saw = f.saga.start(action, undo, input, **options), f.run.of(s.Path)
    saw.update(Saga=f.saga_path, Place=len(f.saga_steps))
    f.saga_steps.append(s.Path)
    try:
        return await wait(f, s, future)
    except reprise.Error:
        if s.has("TakenBack"):
            saw["TakenBack"] = True
            try:
                await f.saga.undo(future)
            except reprise.Error:
                saw["ToCheck"] = True
        raise


async def wait(f: Frame, s: Step, future: reprise.Future[Any]) -> Any:
    """Waits for a future as the options of its step say, or leaves it alone."""
    if f.racers is not None:
        f.racers.append((s, future))
    elif not s.has("Forgotten"):
        return await (f.o.with_timeout(SHORT_LIMIT, future) if s.has("Impatient") else future)
    f.run.of(s.Path)["Unseen"] = True
    return None


async def parallel(f: Frame, s: Step) -> list[str]:
    """Waits for all branches. In a Race, the first that ends cancels the others, and only its error counts."""
    errors: list[reprise.Error | None] = []
    kept: list[str] = []

    async def run(branch: Step) -> None:
        try:
            kept.extend(await step(f, branch))
            errors.append(None)
        except reprise.Error as e:
            errors.append(e)
        if s.Do == "Race":
            scope.cancel()

    async with f.o.scope() as scope:
        async with asyncio.TaskGroup() as group:
            for branch in s.Steps:
                group.create_task(run(branch))
        if error := next(filter(None, errors[:1] if s.Do == "Race" else errors), None):
            raise error
    return kept


async def select(f: Frame, steps: list[Step]) -> list[str]:
    """Starts all steps, and looks only at the first that ends."""
    racers: list[tuple[Step, reprise.Future[Any]]] = []
    await sequence(dataclasses.replace(f, racers=racers), steps)
    winner, future = racers[await f.o.race(*(future for _, future in racers))]
    f.run.of(winner.Path)["Unseen"] = False
    with f.run.noting(winner.Path):
        value = await future
    if isinstance(value, str):
        f.run.of(winner.Path)["Receipt"] = value
        return [value]
    return list(value or ())


async def unawaited(f: Frame, steps: list[Step]) -> None:
    with contextlib.suppress(reprise.Error):  # the report has it
        await sequence(f, steps)


def options_of(s: Step) -> dict[str, Any]:
    always_late = s.has("Timeout", "Hangs") and s.has("Stubborn") and not s.has("AtMostOnce")
    return {
        "local": s.has("Local"),
        "at_most_once": s.has("AtMostOnce"),
        "retry": RETRY if s.has("Retry") else reprise.Retry(1) if always_late else None,
        "timeout": SHORT_LIMIT if s.has("Timeout", "Hangs") else None,
        "schedule_to_start": LONG_LIMIT if s.has("ScheduleToStart") else None,
        "schedule_to_close": LONG_LIMIT if s.has("ScheduleToClose") else None,
        "heartbeat_timeout": LONG_LIMIT if s.has("Heartbeat") else None,
        "limiter": reprise.Limiter("shared", calls=reprise.Rate(4, "1s")) if s.has("Limited") else None,
    }


def child_options_of(s: Step) -> dict[str, Any]:
    queue = reprise.Queue("children" if s.Path.count(".") == 1 else "inner", per_key=1)
    return {
        "retry": RETRY if s.has("Retry") else None,
        "timeout": SHORT_LIMIT if s.has("Timeout") else None,
        **({"queue": queue, "queue_key": s.program} if s.has("Queued") else {}),
    }


def post(verb: str, body: dict[str, Any]) -> Any:
    url = urlsplit(SETTINGS["Services"])
    with contextlib.closing(http.client.HTTPConnection(url.netloc)) as connection:
        connection.request("POST", f"{url.path}/{verb}", json.dumps(body))
        return json.load(connection.getresponse())


def request_of(call: Call) -> dict[str, Any]:
    a = reprise.attempt()
    key = "" if call.Keyless else a.key
    return vars(call) | {"ID": str(uuid.uuid4()), "Key": key, "Instance": a.instance_id, "Attempt": a.number}


def outcome_of(answer: dict[str, Any]) -> str:
    if not answer["Error"]:
        return str(answer["Receipt"])
    coded = {kind.code: kind for kind in (Refused, Busy, NoAnswer)}
    error = (reprise.Canceled if answer["Aborted"] else coded.get(answer["Code"], OSError))(answer["Error"])
    if answer["Unknown"]:
        raise reprise.OutcomeUnknown(answer["Error"]) from error
    raise error


@reprise.activity("act")
async def act(call: Call) -> str:
    """Calls a service of the test. It passes an abort on, and still waits for the answer."""
    if call.Beats:
        reprise.attempt().heartbeat(call.Path)
    request = request_of(call)
    threads = ThreadPoolExecutor(2)
    answer = asyncio.get_running_loop().run_in_executor(threads, post, "act", request)
    try:
        await asyncio.shield(answer)
    except asyncio.CancelledError:
        threads.submit(post, "abort", request)
        if (await answer)["Aborted"] and not answer.result()["Unknown"]:
            raise
    finally:
        threads.shutdown(wait=False)
    return outcome_of(answer.result())


@reprise.activity("refund")
def refund(call: Call) -> None:
    outcome_of(post("refund", request_of(call)))


@reprise.activity("recall")
def recall(job: Job) -> None:
    outcome_of(post("refund", request_of(Call(job.Path))))


def add(e: reprise.EntityContext[Account], entry: Entry) -> str:
    entry.Receipt = f"{entry.Path}#{len(e.state.Entries)}"
    tell("Began", entry.Path)
    e.state.Entries.append(entry)
    tell("Acted", entry.Path)
    return entry.Receipt


book, signal = account.operation("book")(add), account.operation("signal")(add)


@account.operation("peek")
def peek(e: reprise.EntityContext[Account], entry: Entry) -> str:
    return f"{entry.Path}#{len(e.state.Entries)}"


@account.operation("unbook")
def unbook(e: reprise.EntityContext[Account], entry: Entry) -> str:
    for old in e.state.Entries:
        old.Void = old.Void or (old.Path, old.Instance) == (entry.Path, entry.Instance)
    tell("Undone", entry.Path)
    return ""


def announce(worker: reprise.Worker) -> None:
    worker.connected.wait()
    tell("ready")


if __name__ == "__main__":
    code: list[reprise.Binding] = [interpret, act, refund, recall, account]
    name, grace = SETTINGS["Name"], SETTINGS["Grace"]
    worker = reprise.Worker(code, addresses=SETTINGS["Addresses"], name=name, program="1", grace=grace)
    threading.Thread(target=announce, args=(worker,), daemon=True).start()
    worker.run()

"""The life of the host, of a worker, and of the runs in its memory."""

import asyncio
import contextlib
import contextvars
import functools
import gc
import itertools
import os
import signal
import threading
import urllib.error
import urllib.request
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any, NoReturn

import pytest

import reprise
from conftest import Python, eventually, free_address
from reprise import Orchestration, _connection
from reprise._run import Block, Run
from shop import HOUR, approved, charge, refund

WORKER = """
import os, sys, time, reprise

@reprise.activity(sys.argv[1])
def work(fork: bool) -> int:
    a = reprise.attempt()
    if fork and os.fork() == 0:
        sys.stdin.read()
        os._exit(0)
    print("begun")
    while a.number == 1 and not a.stopping and sys.argv[2:]:
        time.sleep(0.01)
    return a.number

@reprise.orchestrator(sys.argv[1])
async def flow(o: reprise.Orchestration, fork: bool) -> int:
    return await work.call(o, fork)

reprise.Worker([work, flow], name=sys.argv[1]).run()
"""


def begin(client: reprise.SyncClient, name: str, fork: bool = False) -> reprise.Handle[int]:
    eventually(lambda: name in str(client.do("ListWorkers", {})))
    return client.start(reprise.Orchestrator[bool, int](name), fork)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_lets_the_attempt_finish(python: Python, node: str, number: signal.Signals) -> None:
    worker = python("-c", WORKER, number.name, "slow")
    with reprise.SyncClient(addresses=[node]) as client:
        run = begin(client, number.name)
        assert worker.stdout and worker.stdout.readline() == "begun\n"
        worker.send_signal(number)
        assert worker.wait() == 0
        successor = python("-c", WORKER, number.name)
        assert client.result(run) == 1
        successor.terminate()
        assert successor.communicate()[0] == ""


def test_a_forked_child_does_not_keep_the_host_of_a_killed_worker(python: Python, node: str) -> None:
    worker = python("-c", WORKER, "killed", "slow")
    with reprise.SyncClient(addresses=[node]) as client:
        run = begin(client, "killed", fork=True)
        assert worker.stdout and worker.stdout.readline() == "begun\n"
        worker.kill()
        python("-c", WORKER, "killed")
        assert client.result(run) >= 1  # a host that lived would keep the attempt


def test_the_death_of_the_host_reaches_calls_and_the_worker(node: str) -> None:
    @reprise.activity("fatal")
    async def fatal() -> None:
        for connection in list(_connection._open):
            connection._host.kill()
        await asyncio.sleep(3600)

    async def main() -> None:
        worker = reprise.Worker([fatal], addresses=[node])
        serving = asyncio.create_task(worker.serve())
        await asyncio.to_thread(worker.connected.wait)
        async with reprise.Client(addresses=[node]) as client:
            for work in client.execute(fatal.job()), serving:
                with pytest.raises(reprise.HostError, match="killed by signal 9"):
                    await work
            with pytest.raises(reprise.CallError) as raised:  # the client has started another host
                await client.status("x")
            assert raised.value.code == "not-found"

    asyncio.run(main())


@pytest.mark.parametrize("caught", [False, True])
def test_the_end_of_the_event_loop_is_no_result(node: str, caught: bool) -> None:
    begun = threading.Event()
    pay = reprise.Activity[None, str](f"crash {caught}", retry=reprise.Retry(1))

    async def hang() -> str:
        begun.set()
        with contextlib.suppress(*[asyncio.CancelledError] * caught):
            await asyncio.sleep(3600)
        return "interrupted"

    async def main(function: Callable[[], Awaitable[str]], until: Callable[[], object]) -> NoReturn:
        worker = reprise.Worker([pay.bind(function)], addresses=[node])
        _ = asyncio.create_task(worker.serve())  # noqa: RUF006
        await asyncio.to_thread(worker.connected.wait)
        raise RuntimeError(await asyncio.to_thread(until))

    async def succeed() -> str:
        return "paid"

    with reprise.SyncClient(addresses=[node]) as client:
        run = pay.job().handle(pay.name)
        with pytest.raises(RuntimeError):
            asyncio.run(main(hang, lambda: (client.start(pay.job(), id=run.id), begun.wait())))
        with pytest.raises(RuntimeError, match="paid"):
            asyncio.run(main(succeed, lambda: client.result(run)))


@pytest.mark.parametrize("blocked", ["runs", "activities"])
def test_a_blocked_worker_is_not_ready(node: str, blocked: str) -> None:
    gate, health = threading.Event(), free_address()

    @reprise.activity(f"block {blocked}")
    async def block() -> None:
        gate.wait()

    @reprise.orchestrator(f"block {blocked}")
    async def code(o: Orchestration) -> None:
        if blocked == "runs":
            gate.wait()
        await block.call(o)

    def ready() -> bool:
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{health}/readyz").close()
        except urllib.error.HTTPError as e:
            e.close()
            return False
        return True

    worker = reprise.Worker([block, code], addresses=[node], health_address=health)
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        eventually(lambda: worker.connected.is_set() and ready())
        with reprise.SyncClient(addresses=[node]) as client:
            run = client.start(code)
            eventually(lambda: not ready())
            gate.set()
            client.result(run)
            eventually(ready)
    finally:
        gate.set()
        worker.stop()
        thread.join()


def test_preflight_finds_a_changed_step(node: str) -> None:
    changing = reprise.Orchestrator[None, None]("changing")

    async def old(o: Orchestration) -> None:
        o.set_tag("begun", "yes")
        await o.sleep(HOUR)

    async def new(o: Orchestration) -> None:
        await charge.call(o, 1)

    async def main() -> None:
        worker = reprise.Worker([changing.bind(old)], addresses=[node])
        serving = asyncio.create_task(worker.serve())
        await asyncio.to_thread(worker.connected.wait)
        with reprise.SyncClient(addresses=[node]) as client:
            run = client.start(changing)
            await asyncio.to_thread(eventually, lambda: client.status(run).get("tags"))
        serving.cancel()
        with pytest.raises(asyncio.CancelledError):
            await serving
        assert (await worker.preflight())["fits"]
        report = await reprise.Worker([changing.bind(new)], addresses=[node]).preflight()
        assert not report["fits"] and "test_processes.py" in report["text"]

    asyncio.run(main())


def test_an_operator_lets_a_parked_run_fail(node: str) -> None:
    refunded: list[int] = []

    @reprise.orchestrator("buggy")
    async def buggy(o: Orchestration) -> None:
        async with o.saga() as saga:
            saga.on_failure("the gift", lambda: refund.call(o, 1))
            await o.sleep("1ms")
            raise KeyError("a typo")

    worker = reprise.Worker([buggy, refund.bind(refunded.append)], addresses=[node])
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        worker.connected.wait()
        with reprise.SyncClient(addresses=[node]) as client:
            run = client.start(buggy)
            eventually(
                lambda: (
                    "test_processes.py" in str(why := client.do("Why", {"instanceId": run.id})) and "a typo" in str(why)
                )
            )
            assert refunded == []
            client.do("LetFail", {"instanceId": run.id})
            with pytest.raises(reprise.Ended, match="a typo"):
                client.result(run)
        assert refunded == [1]
    finally:
        worker.stop()
        thread.join()


@pytest.mark.parametrize("result", [float("nan"), object()])
def test_an_activity_whose_result_cannot_be_encoded_waits_for_an_operator(node: str, result: object) -> None:
    calls = []

    @reprise.activity("rate", retry=reprise.Retry(2, "1ms"))
    def rate() -> Any:
        calls.append(1)
        return result

    @reprise.orchestrator("quote")
    async def quote(o: Orchestration) -> Any:
        return await rate.call(o)

    worker = reprise.Worker([quote, rate], addresses=[node])
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        worker.connected.wait()
        with reprise.SyncClient(addresses=[node]) as client:
            run = client.start(quote)
            eventually(lambda: "the result is lost" in str(client.do("Why", {"instanceId": run.id})))
            client.terminate(run)
        assert calls == [1]
    finally:
        worker.stop()
        thread.join()


def test_a_lock_that_runs_share_parks_the_one_that_waits(node: str) -> None:
    shared = asyncio.Semaphore(1)

    @reprise.orchestrator("sharing")
    async def sharing(o: Orchestration) -> None:
        o.set_tag("begun", "yes")
        reprise.Update[None, None]("nothing").handle(o, lambda: None)  # without one, the host sees a deadlock
        await shared.acquire()
        await approved.wait(o)
        shared.release()

    worker = reprise.Worker([sharing], addresses=[node])
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        worker.connected.wait()
        with reprise.SyncClient(addresses=[node]) as client:
            for id in "holds", "waits":
                eventually(functools.partial(lambda run: client.status(run).get("tags"), client.start(sharing, id=id)))
            client.raise_event("holds", approved, True)
            eventually(lambda: "make those inside the run" in str(client.do("Why", {"instanceId": "waits"})))
    finally:
        worker.stop()
        thread.join()


def test_a_host_that_is_missing_or_of_another_release(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with pytest.raises(reprise.HostError, match="adresses"):
        reprise.SyncClient(adresses=[])  # type: ignore[call-arg]
    monkeypatch.setattr(_connection, "VERSION", "0.1.0")
    with pytest.raises(reprise.HostError, match=r"0\.1\.0"):
        reprise.SyncClient()
    monkeypatch.setenv("REPRISE_BINARY", os.fspath(tmp_path / "absent"))
    with pytest.raises(reprise.HostError, match="absent"):
        reprise.SyncClient()


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")  # Python reports the ignored exit
def test_a_dropped_run_ends_although_it_catches_everything() -> None:
    rounds = itertools.count()

    async def code() -> None:
        while next(rounds) < 1000:
            with contextlib.suppress(BaseException):
                await approved.wait(Orchestration(run))

    run = Run(1, lambda frames: None, contextvars.Context())  # type: ignore[abstract]
    run.step({"op": "run"}, b"", lambda: run.enter(Block(0), code, lambda _: b""))
    run.drop()
    gc.collect()
    assert next(rounds) < 1000


def test_a_dropped_run_is_freed_without_a_warning() -> None:
    async def ticks(o: Orchestration) -> AsyncIterator[None]:
        await o.sleep(HOUR)
        yield

    async def stubborn(o: Orchestration, later: reprise.Wait[None]) -> None:
        try:
            async for _ in ticks(o):
                await later
        finally:
            await refund.call(o, 1)

    async def later() -> None: ...

    async def code(o: Orchestration) -> None:
        async with o.saga(), asyncio.TaskGroup() as group:
            group.create_task(stubborn(o, later()))
            await asyncio.gather(approved.wait(o), charge.call(o, 1), charge.start(o, 2))

    reprise._loop.watch()
    run = Run(1, lambda frames: None, contextvars.Context())  # type: ignore[abstract]
    o = Orchestration(run)
    run.step({"op": "run"}, b"", lambda: run.enter(Block(0), lambda: code(o), lambda _: b""))  # noqa: F821
    assert b'"err"' not in run.step({"op": "enter", "id": 1}, b"")
    run.drop()
    gone = weakref.ref(run)
    del run, o
    gc.collect()  # a warning would fail the test
    assert gone() is None

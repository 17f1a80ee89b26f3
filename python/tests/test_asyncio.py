"""Correct code with the tools of asyncio works, and follows the rules."""

import asyncio
import contextlib
import gc
import traceback
import weakref
import zoneinfo
from collections.abc import AsyncIterator
from typing import Any

import pytest

import reprise
from reprise import Orchestration
from shop import HOUR, Declined, Shop, approved, charge, flow, refund, run


async def pay(o: Orchestration, cents: int) -> str:
    return await charge.call(o, cents)


def test_a_task_may_be_awaited_later() -> None:
    async def code(o: Orchestration) -> list[str]:
        a, b = asyncio.create_task(pay(o, 1)), asyncio.create_task(pay(o, 2))
        both = await asyncio.gather(pay(o, 3), pay(o, 4))
        await o.sleep(HOUR)
        optional = pay(o, 5) if o.instance_id else None
        last = await optional if optional else ""
        return [await a, await b, *both, last, await asyncio.shield(pay(o, 6))]

    assert run(code) == [f"receipt {n}" for n in range(1, 7)]


def test_the_collector_may_run_while_a_coroutine_is_made() -> None:
    async def code(o: Orchestration) -> int:
        turn = asyncio.Semaphore(2)

        async def limited(work: reprise.Wait[str]) -> str:
            async with turn:
                return await work

        return len(await asyncio.gather(*[limited(pay(o, n)) for n in range(10)]))

    threshold = gc.get_threshold()
    gc.set_threshold(1, 10_000)
    try:
        assert run(code) == 10
    finally:
        gc.set_threshold(*threshold)


def test_a_failure_may_leave_a_coroutine() -> None:
    async def code(o: Orchestration) -> None:
        turn = asyncio.Lock()

        async def limited(work: reprise.Wait[Any]) -> None:
            async with turn:
                await work

        async def pause() -> None:
            await o.sleep(HOUR)

        with contextlib.suppress(TimeoutError):
            async with o.within(HOUR):
                await asyncio.gather(limited(o.sleep(2 * HOUR)), limited(pay(o, 1)))
        try:
            async with asyncio.TaskGroup() as group:
                for work in pay(o, -1), pause(), pay(o, 3), pay(o, 4):
                    group.create_task(limited(work))
                del work
        except* Declined:
            await o.sleep(HOUR)
        await pay(o, -1)

    with Shop(code) as shop, pytest.raises(Declined):
        shop.execute(flow)
    assert shop.done == []


def test_a_failed_gather_may_leave_the_arguments_of_its_tasks() -> None:
    async def code(o: Orchestration) -> list[str]:
        turn = asyncio.Semaphore(1)

        async def limited(*works: reprise.Wait[str], **named: list[reprise.Wait[str]]) -> list[str]:
            async with turn:
                return [await work for work in (*works, *named.get("more", ()))]

        first, second = await asyncio.gather(limited(pay(o, 1), pay(o, 2)), limited(more=[pay(o, 3)]))
        with contextlib.suppress(Declined):
            await asyncio.gather(*[limited(pay(o, cents)) for cents in (-1, 4, 5)])
        return first + second

    assert run(code) == ["receipt 1", "receipt 2", "receipt 3"]


def test_finished_runs_are_freed() -> None:
    class Cycle:
        def __init__(self) -> None:
            self.itself, self.rows = self, [[n] for n in range(100)]

    alive = weakref.WeakSet[Cycle]()

    async def code(o: Orchestration) -> None:
        alive.add(state := Cycle())
        await pay(o, len(state.rows))

    gc.freeze()  # a full collection waits until the old objects have grown by a quarter
    gc.collect()
    try:
        with Shop(code) as shop:
            for _ in range(150):
                shop.execute(flow)
    finally:
        gc.unfreeze()
    assert len(alive) < 100


@pytest.mark.parametrize("enabled", [True, False])
def test_a_step_pauses_the_collector_and_keeps_its_settings(enabled: bool) -> None:
    async def code(o: Orchestration) -> bool:
        await pay(o, len(rows := [[n] for n in range(1000)]))
        return gc.isenabled() or not rows

    threshold = gc.get_threshold()
    (gc.enable if enabled else gc.disable)()
    try:
        assert run(code) is False
        with reprise._loop._one_step:  # the last step has ended
            assert (gc.isenabled(), gc.get_threshold()) == (enabled, threshold)
    finally:
        gc.enable()


def test_gather_and_shield_may_wait_for_a_future_that_an_update_ends() -> None:
    answer = reprise.Update[str, None]("answer")

    async def code(o: Orchestration) -> list[str]:
        future: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        answer.handle(o, future.set_result)
        with contextlib.suppress(TimeoutError):
            async with o.within(HOUR):
                await asyncio.shield(future)
        return list(await asyncio.gather(future, pay(o, 1)))

    with Shop(code) as shop:
        started = shop.start(flow)
        shop.sleep(2 * HOUR)
        shop.update(started, answer, "yes")
        assert shop.result(started) == ["yes", "receipt 1"]


def test_a_traceback_may_be_formatted() -> None:
    async def code(o: Orchestration) -> str:
        try:
            return await pay(o, -1)
        except Declined:
            return traceback.format_exc()

    assert "no funds" in run(code)


def test_a_canceled_scope_may_leave_its_tasks() -> None:
    async def code(o: Orchestration) -> str:
        async with o.scope() as scope:
            _ = asyncio.create_task(approved.wait(o))  # noqa: RUF006
            await o.sleep(HOUR)
            scope.cancel()
        return "done"

    assert run(code) == "done"


def test_a_task_group_cancels_in_a_fixed_order() -> None:
    async def code(o: Orchestration) -> list[int]:
        order = []

        async def hold(number: int) -> None:
            try:
                await o.sleep(HOUR)
            finally:
                order.append(number)
                await refund.call(o, number)

        try:
            async with asyncio.TaskGroup() as group:
                for number in range(8):
                    group.create_task(hold(number))
                group.create_task(pay(o, -1))
        except* Declined:
            pass
        return order

    assert run(code) == list(range(8))


@pytest.mark.parametrize("wait", ["event", "queue", "lock"])
def test_a_time_limit_and_a_cancellation_reach_a_wait(wait: str) -> None:
    async def code(o: Orchestration) -> None:
        lock = asyncio.Lock()
        reprise.Update[None, None]("release").handle(o, lock.release)  # without one, the host sees a deadlock
        await lock.acquire()
        block: Any = {"event": asyncio.Event().wait, "queue": asyncio.Queue[int]().get, "lock": lock.acquire}[wait]
        async with o.saga() as saga:
            try:
                async with o.within(HOUR):
                    await block()
            except reprise.Timeout:
                await saga.call(charge, refund, 1)
            await block()

    with Shop(code) as shop:
        started = shop.start(flow)
        shop.sleep(2 * HOUR)
        shop.cancel(started)
        with pytest.raises(reprise.Canceled):
            shop.result(started)
    assert shop.done == ["charge 1", "refund 1"]


def test_an_update_sets_an_event_and_workers_share_a_queue() -> None:
    go = reprise.Update[None, None]("go")

    async def code(o: Orchestration) -> None:
        ready, work = asyncio.Event(), asyncio.Queue[int]()

        async def worker() -> None:
            while True:
                await pay(o, await work.get())
                work.task_done()

        go.handle(o, ready.set)
        workers = [asyncio.create_task(worker()) for _ in range(2)]
        await ready.wait()
        for cents in range(3):
            work.put_nowait(cents)
        await work.join()
        for task in workers:
            task.cancel()

    with Shop(code) as shop:
        started = shop.start(flow)
        shop.update(started, go)
        shop.result(started)
    assert sorted(shop.done) == ["charge 0", "charge 1", "charge 2"]


def test_the_cleanup_of_a_generator_runs_after_break() -> None:
    async def receipts(o: Orchestration) -> AsyncIterator[str]:
        try:
            yield await pay(o, 1)
            yield await pay(o, 2)
        finally:
            await refund.call(o, 1)
            await refund.call(o, 2)

    async def code(o: Orchestration) -> None:
        async for _ in receipts(o):
            break

    with Shop(code) as shop:
        shop.execute(flow)
    assert shop.done == ["charge 1", "refund 1", "refund 2"]


def test_steps_may_follow_an_exception_that_is_handled() -> None:
    async def code(o: Orchestration) -> None:
        try:
            cents = int("x")
        except ValueError:
            cents = 1
        await pay(o, cents)
        try:
            int("x")
        except ValueError as e:
            raise Declined("no number") from e

    with pytest.raises(Declined):
        run(code)


@pytest.mark.skipif("Asia/Tokyo" not in zoneinfo.available_timezones(), reason="this machine has no time zones")
def test_a_time_zone_may_be_loaded() -> None:
    async def code(o: Orchestration) -> int:
        return o.now().astimezone(zoneinfo.ZoneInfo.no_cache("Asia/Tokyo")).hour

    assert run(code) == 9

import asyncio
import threading
from datetime import UTC, datetime, timedelta
from typing import Any, assert_type

import pytest

import reprise
from reprise import Orchestration
from reprise.testing import Environment
from shop import HOUR, Declined, Shop, SoldOut, approved, charge, flow, refund, run, ship


def test_calls_children_and_three_days() -> None:
    @reprise.orchestrator("child")
    async def child(o: Orchestration, cents: int) -> str:
        await o.sleep(timedelta(days=3))
        return f"{await charge.call(o, cents)} for {o.parent} on day {o.now().day}"

    async def code(o: Orchestration) -> str:
        return assert_type(await child.call(o, 5, id="kid"), str)

    with Shop(code, child) as shop:
        assert shop.execute(flow, id="mum") == "receipt 5 for mum on day 4"
        assert assert_type(shop.result(child.handle("kid")), str) == "receipt 5 for mum on day 4"
        assert shop.now().date() == datetime(2000, 1, 4, tzinfo=UTC).date()


def test_a_handle_is_only_for_its_run() -> None:
    async def code(o: Orchestration) -> str:
        return "done"

    with Shop(code) as shop:
        first = shop.start(flow, id="a")
        assert shop.result(first) == "done"
        shop.execute(flow, id="a", replace_completed=True)
        with pytest.raises(reprise.CallError, match="replaced"):
            shop.result(first)
        assert shop.result(flow.handle("a")) == "done"


def test_parallel_steps() -> None:
    async def code(o: Orchestration) -> Any:
        async def twice(cents: int) -> str:
            await charge.call(o, cents)
            return await charge.call(o, cents + 1)

        turn = asyncio.Semaphore(1)

        async def limited(work: reprise.Wait[str]) -> str:
            async with turn:
                return await work

        async with asyncio.TaskGroup() as group:
            task = group.create_task(charge.call(o, 9))
        return [
            await asyncio.gather(charge.call(o, 1), charge.start(o, 2), twice(3)),
            await o.all(charge.start(o, n) for n in (5, 6)),
            await o.map([7, 8], lambda n: charge.start(o, n), limit=1),
            [task.result()],
            await asyncio.gather(*[limited(twice(n)) for n in (10, 12)]),
            await o.all([]),
        ]

    assert run(code) == [[f"receipt {n}" for n in group] for group in ((1, 2, 4), (5, 6), (7, 8), (9,), (11, 13), ())]


def test_code_may_handle_the_first_error_of_gather() -> None:
    async def code(o: Orchestration) -> str:
        async def slow() -> None:
            await o.sleep(HOUR)

        try:
            await asyncio.gather(charge.call(o, -1), charge.call(o, 1), slow())
        except Declined as e:
            return str(e)
        return ""

    assert "no funds" in run(code)


def test_a_saga_undoes_and_the_error_keeps_its_class_and_data() -> None:
    undone: list[reprise.Undo[int, str]] = []
    void = reprise.Activity[reprise.Undo[int, str], None]("void")

    async def code(o: Orchestration) -> None:
        async with o.saga() as saga:
            await saga.call(charge, refund, 1)
            await saga.call(charge, void, 2)
            early = saga.start(charge, refund, 3)
            await early
            await saga.undo(early)
            saga.on_failure("the gift", lambda: refund.call(o, 4))
            await ship.call(o, 1)

    with Shop(code, void.bind(undone.append)) as shop, pytest.raises(SoldOut) as raised:
        shop.execute(flow)
    assert raised.value.left == 3
    assert isinstance(raised.value, reprise.Ended) and raised.value.status == "Failed"
    assert shop.done == ["charge 1", "charge 2", "charge 3", "refund 3", "refund 4", "refund 1"]
    assert undone == [reprise.Undo(2, "receipt 2", True)]


def test_an_error_from_a_step_keeps_its_own_class_through_a_block() -> None:
    async def code(o: Orchestration) -> None:
        try:
            async with o.scope():
                try:
                    await charge.call(o, -1)
                except Declined as e:
                    raise ValueError("no payment") from e
        except ValueError as e:
            raise RuntimeError("no order") from e

    with pytest.raises(Declined, match="no order"):
        run(code)


def test_a_canceled_run_undoes_and_cleans_up() -> None:
    async def code(o: Orchestration) -> None:
        try:
            async with o.saga() as saga:
                await saga.call(charge, refund, 1)
                await approved.wait(o)
        finally:
            async with o.shielded():
                await refund.call(o, 2)

    with Shop(code) as shop:
        started = shop.start(flow)
        shop.sleep(HOUR)
        shop.cancel(started, "changed her mind")
        with pytest.raises(reprise.Canceled, match="changed her mind"):
            shop.result(started)
        assert shop.status(started)["status"] == "Canceled"
    assert shop.done == ["charge 1", "refund 1", "refund 2"]


def test_time_limits_and_scopes() -> None:
    async def code(o: Orchestration) -> list[str]:
        seen = []
        try:
            async with o.within(HOUR):
                try:
                    await o.wait_until(lambda: False)
                except reprise.Canceled:
                    seen.append("canceled inside")
                    raise
        except reprise.Timeout:
            seen.append("timeout outside")
        try:
            await o.with_timeout("1h", approved.receive(o))
        except reprise.Timeout:
            seen.append("no event")

        async def tick() -> None:
            while True:
                await o.sleep("25m")
                seen.append("tick")

        async with o.scope():
            o.background(tick)
            await o.sleep(HOUR)
        try:
            async with o.scope() as scope:
                scope.cancel()
                await charge.call(o, 1)
        except reprise.NotBegun:
            seen.append("not begun")
        async with o.without_place():
            return seen

    assert run(code) == ["canceled inside", "timeout outside", "no event", "tick", "tick", "not begun"]


def test_a_loser_and_an_unfit_event_take_nothing() -> None:
    async def code(o: Orchestration) -> Any:
        return [await o.race(approved.receive(o), o.timer(HOUR)), await approved.wait(o), await approved.try_receive(o)]

    with Shop(code) as shop:
        started = shop.start(flow)
        shop.sleep(2 * HOUR)
        shop.raise_event(started, reprise.Event[str]("approved"), "false")
        shop.raise_event(started, approved, False)
        assert shop.result(started) == [1, False, []]


@pytest.mark.parametrize("wait", ["event", "race", "until", "map", "saga", "unstarted"])
def test_a_canceled_task_loses_no_event(wait: str) -> None:
    async def code(o: Orchestration) -> bool:
        async def listen() -> None:
            match wait:
                case "event":
                    await approved.wait(o)
                case "race":
                    await o.race(approved.receive(o), o.timer(9 * HOUR))
                case "until":
                    await o.wait_until(lambda: False)
                case "map":
                    await o.map([1, 2], lambda _: approved.receive(o), limit=1)
                case "saga":
                    async with o.saga() as saga:
                        await saga.call(charge, refund, 1)
                        await approved.wait(o)
            await charge.call(o, 99)

        try:
            async with asyncio.TaskGroup() as group:
                if wait == "unstarted":
                    group.create_task(approved.wait(o))
                    raise Declined
                group.create_task(listen())
                await o.sleep(HOUR)
                await charge.call(o, -1)
        except* Declined:
            pass
        return await approved.wait(o)

    with Shop(code) as shop:
        started = shop.start(flow)
        shop.sleep(2 * HOUR)
        shop.raise_event(started, approved, True)
        assert shop.result(started) is True
    assert shop.done == (["charge 1", "refund 1"] if wait == "saga" else [])


def test_a_failed_task_group_fails_the_run() -> None:
    async def code(o: Orchestration) -> None:
        async with o.saga() as saga, asyncio.TaskGroup() as group:
            await saga.call(charge, refund, 1)
            group.create_task(o.sleep(HOUR))
            group.create_task(ship.call(o, 1))

    with Shop(code) as shop, pytest.raises(SoldOut):
        shop.execute(flow)
    assert shop.done == ["charge 1", "refund 1"]


def test_queries_and_updates() -> None:
    price = reprise.Query[None, int]("price")
    bad = reprise.Query[None, None]("bad")
    set_price = reprise.Update[int, int]("set-price")
    pay = reprise.Update[None, str]("pay")

    async def code(o: Orchestration) -> int:
        cents = 1

        def check(new: int) -> None:
            if new < 1:
                raise Declined("too low")

        def change(new: int) -> int:
            nonlocal cents
            old, cents = cents, new
            return old

        price.handle(o, lambda: cents)
        bad.handle(o, lambda: o.set_tag("a", "b"))
        set_price.check(o, check)
        set_price.handle(o, change)
        await o.wait_until(lambda: cents > 5)
        asked = await pay.receive(o)
        asked.reply(await charge.call(o, cents))
        return cents

    with Shop(code) as shop:
        started = shop.start(flow)
        with pytest.raises(Declined, match="too low"):
            shop.update(started, set_price, 0)
        with pytest.raises(reprise.PayloadError, match="expected int, got str"):
            shop.update(started, reprise.Update[str, int]("set-price"), "7")
        with pytest.raises(reprise.CallError, match="must only read"):
            shop.query(started, bad)
        assert shop.update(started, set_price, 7) == 1
        assert shop.update(started, pay) == "receipt 7"
        assert shop.result(started) == 7
        assert shop.query(started, price) == 7


def test_continue_as_new_from_inside_a_block() -> None:
    @reprise.orchestrator("count")
    async def count(o: Orchestration, n: int) -> int:
        async with o.saga() as saga:
            await saga.call(charge, refund, n)
            if n < 2 or await o.should_continue_as_new():
                count.continue_as_new(o, n + 1)
        return n

    async def code(o: Orchestration) -> int:
        return await count.call(o, 0)

    with Shop(code, count) as shop:
        assert shop.execute(flow) == 2
    assert shop.done == ["charge 0", "charge 1", "charge 2"]


def test_the_work_on_a_message_reaches_the_next_execution() -> None:
    @reprise.orchestrator("bank")
    async def bank(o: Orchestration) -> None:
        await o.sleep("5m")

    @reprise.orchestrator("month")
    async def month(o: Orchestration, loan: dict[str, int]) -> int:
        async def repay() -> None:
            await approved.wait(o)
            await bank.call(o)
            loan["cents"] -= 5

        if loan["month"] == 0:
            o.background(repay)
            await o.sleep("1m")
            loan["month"] += 1
            month.continue_as_new(o, loan)
        return loan["cents"]

    async def code(o: Orchestration) -> int:
        loan = month.start(o, {"month": 0, "cents": 100}, id="loan")
        await o.sleep("1s")
        await approved.send(o, "loan", True)
        return await loan

    with Shop(code, month, bank) as shop:
        assert shop.execute(flow) == 95


def test_small_calls() -> None:
    @reprise.orchestrator("listen")
    async def listen(o: Orchestration) -> list[bool]:
        return [await approved.wait(o), await approved.wait(o)]

    async def code(o: Orchestration) -> Any:
        other = await listen.start_detached(o, id="other", send=(approved, True))
        await approved.send(o, other, False)
        await o.deprecate_patch("old")
        o.set_custom_status({"step": 1})
        o.set_tag("b", "2")
        o.set_tag("a", None)
        o.log.debug("done", error=ValueError())
        return [await o.patched("new"), await o.new_id() != await o.new_id(), 0 <= await o.random() < 1, o.tags]

    with Shop(code, listen) as shop:
        assert shop.execute(flow, id="x", tags={"a": "1"}) == [True, True, True, {"b": "2"}]
        assert shop.result(listen.handle("other")) == [True, False]
        status = shop.status("x")
        assert (status["customStatus"], status["tags"]) == ({"step": 1}, {"b": "2"})


def test_named_timers_recorded_and_a_wait_with_a_timeout() -> None:
    async def code(o: Orchestration) -> Any:
        await o.sleep(HOUR, name="pause")
        absent = assert_type(await approved.wait(o, timeout=HOUR), bool | None)
        return [absent, await reprise.Event[None]("go").wait(o, timeout=HOUR), await o.recorded(charge)]

    with Shop(code) as shop:
        started = shop.start(flow, send=(reprise.Event[None]("go"), None))
        assert shop.result(started) == [None, True, False]
        assert "pause" in str(shop.do("GetHistory", {"instanceId": started.id}))


def test_failing_background_work_parks() -> None:
    async def code(o: Orchestration) -> None:
        o.background(lambda: charge.call(o, -1))
        await o.sleep(HOUR)

    with pytest.raises(reprise.CallError, match="no funds"):
        run(code)


def test_a_later_binding_replaces_an_earlier_one() -> None:
    async def code(o: Orchestration) -> str:
        return await charge.call(o, 1)

    assert run(code, charge.bind(lambda: "fake")) == "fake"


def test_versions() -> None:
    async def code(o: Orchestration) -> str:
        return o.version

    versions = [reprise.Orchestrator[None, str]("v", version=v, default=v == "1").bind(code) for v in "12"]
    with Environment(versions) as env:
        assert [env.execute(v) for v in (*versions, reprise.Orchestrator[None, str]("v"))] == ["1", "2", "1"]


def test_a_batch() -> None:
    @reprise.activity("list")
    def pages(after: int) -> reprise.Page[int, int]:
        return reprise.Page([after + 1, -1], after + 1 if after < 2 else None)

    async def code(o: Orchestration) -> Any:
        report = await o.batch(pages, charge, 0, limit=2, tolerate=3)
        try:
            await o.batch(pages, charge, 2, limit=1)
        except reprise.BatchError as e:
            return [report, e.failed]

    assert run(code, pages) == [{"done": 3, "failed": 3}, 1]


def test_the_other_branches_of_gather_end_with_a_failed_saga() -> None:
    async def code(o: Orchestration) -> str:
        async def branch(saga: reprise.Saga) -> None:
            await saga.call(charge, refund, 1)
            async with o.scope():
                await o.sleep(2 * HOUR)
            await saga.call(charge, refund, 2)

        async def fail() -> None:
            await o.sleep(HOUR)
            raise SoldOut(left=0)

        try:
            async with o.saga() as saga:
                await asyncio.gather(branch(saga), fail())
        except SoldOut as e:
            await o.sleep(5 * HOUR)
            return f"{e.left} left"
        return ""

    with Shop(code) as shop:
        assert shop.execute(flow) == "0 left"
    assert shop.done == ["charge 1", "refund 1"]


def test_an_undo_that_fails_is_part_of_the_error() -> None:
    async def code(o: Orchestration) -> None:
        async with o.saga() as saga:
            await saga.call(charge, ship, 1)
            raise Declined

    with pytest.raises(reprise.CompensationError) as raised:
        run(code)
    assert isinstance(raised.value, Declined)


def test_a_task_gets_a_result_that_comes_despite_its_cancellation() -> None:
    slow, begun = reprise.Activity[None, str]("slow"), threading.Event()

    def stubborn() -> str:
        begun.set()
        with pytest.raises(reprise.Canceled):
            reprise.attempt().sleep(HOUR)
        return "shipped"

    async def code(o: Orchestration) -> Any:
        seen = []

        async def work() -> None:
            seen.append(await slow.call(o))
            await charge.call(o, 1)

        task = asyncio.create_task(work())
        await approved.wait(o)
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        return [seen, task.cancelled()]

    with Shop(code, slow.bind(stubborn)) as shop:
        started = shop.start(flow)
        assert begun.wait(60)
        shop.raise_event(started, approved, True)
        assert shop.result(started) == [["shipped"], True]
    assert shop.done == []

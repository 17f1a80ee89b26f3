"""Each mistake parks the run before it has had an effect, and the message names its line."""

import asyncio
import contextlib
import gc
import inspect
import re
import socket
import threading
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

import reprise
from reprise import Orchestration
from shop import HOUR, Declined, Shop, approved, charge, flow, refund

Code = Callable[[Orchestration], Awaitable[Any]]
MISTAKES: list[Any] = []


def parks(reason: str) -> Callable[[Code], Code]:
    def add(code: Code) -> Code:
        MISTAKES.append(pytest.param(code, reason, id=code.__name__))
        return code

    return add


async def is_paid(o: Orchestration) -> bool:
    return await approved.wait(o)


@reprise.activity("mail")
def mail() -> None:
    raise AssertionError("it must not run")


@parks("the call of charge is not awaited")
async def forgotten_call(o: Orchestration) -> None:
    charge.call(o, 1)  # type: ignore[unused-coroutine]  # here
    await charge.call(o, 2)


@parks("o.sleep is not awaited")
async def forgotten_sleep(o: Orchestration) -> None:
    o.sleep(HOUR)  # type: ignore[unused-coroutine]  # here


@parks("is_paid is never awaited")
async def dropped_coroutine(o: Orchestration) -> None:
    is_paid(o)  # type: ignore[unused-coroutine]  # here
    await charge.call(o, 1)


@parks("is_paid is never awaited")
async def forgotten_coroutine(o: Orchestration) -> None:
    if is_paid(o):  # type: ignore[truthy-bool, unused-ignore]  # here
        await charge.call(o, 1)


@parks("is_paid is never awaited")
async def forgotten_coroutine_in_a_variable(o: Orchestration) -> None:
    paid = is_paid(o)  # here
    await o.sleep(HOUR)
    if paid:
        await charge.call(o, 1)


@parks("is_paid is never awaited")
async def forgotten_coroutines_in_a_list(o: Orchestration) -> None:
    paid = [is_paid(o) for _ in "ab"]  # here
    if all(paid):
        await charge.call(o, 1)


@parks("is_paid is never awaited")
async def forgotten_coroutine_in_an_argument(o: Orchestration) -> None:
    async def charge_if(paid: object) -> None:
        if paid:
            await charge.call(o, 1)

    await charge_if(is_paid(o))  # here


@parks("is_paid is never awaited")
async def forgotten_coroutine_in_a_cycle(o: Orchestration) -> None:
    state: dict[str, object] = {"paid": is_paid(o)}  # here
    state["itself"] = state
    gc.collect()
    await o.sleep(HOUR)


@parks("is_paid is never awaited")
async def forgotten_coroutine_in_a_handler(o: Orchestration) -> None:
    paid = is_paid(o)  # here
    reprise.Query[None, str]("paid").handle(o, lambda: str(paid))


@parks("is_paid is never awaited")
async def forgotten_coroutine_in_garbage(o: Orchestration) -> None:
    state: list[object] = [is_paid(o)]  # here
    state.append(state)
    del state
    gc.collect()
    await charge.call(o, 1)


@parks("is_paid is never awaited")
async def forgotten_coroutine_beside_a_task_that_fails(o: Orchestration) -> None:
    async def item(valid: bool) -> None:
        if not valid:
            raise Declined
        paid = [is_paid(o)]  # here
        if all(paid):
            await charge.call(o, 1)

    await asyncio.gather(item(False), item(True), item(False), return_exceptions=True)


@parks("is_paid is never awaited")
async def coroutine_that_its_task_leaves(o: Orchestration) -> None:
    async def skip(work: object) -> None:
        await o.sleep(HOUR)

    paid = is_paid(o)  # here
    await asyncio.gather(skip(paid))
    await charge.call(o, 1)


@parks("asyncio.gather is never awaited")
async def forgotten_gather(o: Orchestration) -> None:
    asyncio.gather(charge.call(o, -1), is_paid(o))  # here
    await charge.call(o, 1)


@parks("asyncio.gather is never awaited")
async def gather_as_bool(o: Orchestration) -> None:
    paid = asyncio.gather(is_paid(o))  # here
    if paid:
        await charge.call(o, 1)


@parks("asyncio.gather is never awaited")
async def forgotten_gather_that_fails(o: Orchestration) -> None:
    _ = asyncio.gather(charge.call(o, -1))  # here
    await o.sleep(HOUR)


@parks("asyncio.shield is never awaited")
async def forgotten_shield(o: Orchestration) -> None:
    asyncio.shield(is_paid(o))  # here
    await charge.call(o, 1)


@parks("returns before this task has ended")
async def forgotten_task_that_sleeps(o: Orchestration) -> None:
    asyncio.create_task(o.sleep(HOUR))  # noqa: RUF006  # here


@parks("KeyError; no step starts while that is handled")
async def refund_for_a_bug(o: Orchestration) -> None:
    try:
        raise KeyError  # here
    except Exception:
        await refund.call(o, 1)


@parks("leave the except block first")
async def refunds_in_finally_for_a_bug(o: Orchestration) -> None:
    async def give_back() -> None:
        await refund.call(o, 1)

    try:
        raise KeyError  # here
    finally:
        await asyncio.gather(give_back())


@parks("KeyError; Declined is raised from it")
async def wrapped_bug(o: Orchestration) -> None:
    async with o.saga() as saga:
        saga.on_failure("the gift", lambda: refund.call(o, 1))
        try:
            raise KeyError  # here
        except Exception as e:
            raise Declined from e


@parks("use o.sleep")
async def real_sleep_that_is_tried_again(o: Orchestration) -> None:
    while True:
        with contextlib.suppress(Exception):
            await asyncio.sleep(1)  # here


@parks("used as a bool")
async def future_as_bool(o: Orchestration) -> None:
    if approved.receive(o):  # here
        await charge.call(o, 1)


@parks("compared with a value")
async def future_compared(o: Orchestration) -> None:
    future: object = approved.receive(o)
    if future != "no":  # here
        await charge.call(o, 1)


@parks("needs `async with`")
async def block_without_with(o: Orchestration) -> None:
    o.within(HOUR)  # here
    await charge.call(o, 1)


@parks("mail is called directly")
async def direct_call(o: Orchestration) -> None:
    mail()  # here


@parks("returns before this task has ended")
async def forgotten_task(o: Orchestration) -> None:
    tasks: set[asyncio.Task[str]] = set()
    task = asyncio.create_task(charge.call(o, 1))  # here
    task.add_done_callback(tasks.discard)


@parks("this task has failed")
async def forgotten_task_that_fails(o: Orchestration) -> None:
    _ = asyncio.create_task(charge.call(o, -1))  # noqa: RUF006  # here
    await o.sleep(HOUR)


@parks("KeyError")
async def bug_in_a_task(o: Orchestration) -> None:
    async def task() -> None:
        raise KeyError  # here

    _ = asyncio.create_task(task())  # noqa: RUF006
    await approved.wait(o)


@parks("SystemExit")
async def exits(o: Orchestration) -> None:
    raise SystemExit  # here


@parks("the input of charge does not fit its type: expected int, got bool")
async def wrong_input(o: Orchestration) -> None:
    await charge.call(o, True)  # here


@parks("use o.sleep")
async def real_sleep_that_is_caught(o: Orchestration) -> None:
    try:
        await asyncio.sleep(1)  # here
    except Exception:
        await charge.call(o, 1)


@parks("cannot use time.sleep")
async def blocking_sleep(o: Orchestration) -> None:
    time.sleep(1)  # here


@parks("o.within")
async def wait_for(o: Orchestration) -> None:
    await asyncio.wait_for(approved.wait(o), 1)  # here


@parks("o.within")
async def timeout(o: Orchestration) -> None:
    async with asyncio.timeout(1):  # here
        await approved.wait(o)


@parks("o.race")
async def first_completed(o: Orchestration) -> None:
    tasks = [asyncio.create_task(approved.wait(o)), asyncio.create_task(o.sleep(HOUR))]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)  # here


@parks("o.race")
async def as_completed(o: Orchestration) -> None:
    for each in asyncio.as_completed([charge.call(o, 1), charge.call(o, 2)]):  # here
        await each


@parks("needs a future")
async def race_of_calls(o: Orchestration) -> None:
    await o.race(charge.call(o, 1))  # type: ignore[arg-type]  # here


@parks("cannot use threads")
async def executor(o: Orchestration) -> None:
    await asyncio.to_thread(print)  # here


@parks("cannot start a thread")
async def thread(o: Orchestration) -> None:
    threading.Thread(target=print).start()  # here


@parks("cannot use the network")
async def network(o: Orchestration) -> None:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))  # here


@parks("cannot open a file")
async def file(o: Orchestration) -> None:
    Path(__file__).read_text()  # here


@parks("use o.wait_until")
async def waits_for_nothing(o: Orchestration) -> None:
    await asyncio.Future()  # here


@parks("deadlock")
async def waits_for_an_event_that_nobody_sets(o: Orchestration) -> None:
    await asyncio.Event().wait()  # here


@pytest.mark.parametrize(("code", "reason"), MISTAKES)
def test_a_mistake_parks(code: Code, reason: str) -> None:
    lines, first = inspect.getsourcelines(code)
    line = first + next(i for i, text in enumerate(lines) if text.rstrip().endswith("# here"))
    with Shop(code) as shop, pytest.raises(reprise.CallError, match=re.escape(reason)) as raised:
        shop.execute(flow)
    assert f"test_careless.py:{line}" in str(raised.value)
    assert shop.done == []


def test_a_bug_undoes_nothing() -> None:
    async def code(o: Orchestration) -> None:
        async with o.saga() as saga:
            await saga.call(charge, refund, 1)
            raise ValueError("a typo")

    with Shop(code) as shop, pytest.raises(reprise.CallError, match="ValueError: a typo"):
        shop.execute(flow)
    assert shop.done == ["charge 1"]


def test_a_result_that_does_not_fit_parks() -> None:
    async def code(o: Orchestration) -> None:
        try:
            await reprise.Activity[int, bool]("charge").call(o, 1)
        finally:
            await refund.call(o, 1)

    with Shop(code) as shop, pytest.raises(reprise.CallError, match="expected bool, got str"):
        shop.execute(flow)
    assert shop.done == ["charge 1"]


def test_the_end_of_a_test_reports_a_parked_run_that_nobody_has_awaited() -> None:
    with pytest.raises((reprise.HostError, reprise.CallError), match="is not awaited"), Shop(forgotten_sleep) as shop:
        shop.start(flow)  # this call gets the fault if the run is quick

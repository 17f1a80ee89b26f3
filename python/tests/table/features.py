"""The scenarios of all other features."""

import asyncio
import json
import os
from datetime import timedelta

import reprise
from reprise import Activity, Limiter, Orchestration, Place, Query, Queue, Rate, Retry, Schedule, Update, orchestrator

from .steps import Declined, account, add, child, double, pages, refund, resume, speak, tell, undo, words, work, yes


@orchestrator("parent")
async def parent(o: Orchestration) -> str:
    return await child.call(o, "a", id=f"{o.instance_id}child", tags={"team": "red"})


@orchestrator("listener")
async def listener(o: Orchestration) -> str:
    return await yes.wait(o)


@orchestrator("detach")
async def detach(o: Orchestration) -> str:
    id = await listener.start_detached(o, id=f"{o.instance_id}child")
    await yes.send(o, id, "hello")
    return id


@orchestrator("timers")
async def timers(o: Orchestration) -> str:
    began = o.now()
    await o.sleep(timedelta(milliseconds=20))
    try:
        vote = await o.with_timeout("10ms", yes.receive(o))
    except reprise.Timeout:
        vote = "no vote"
    return f"{vote}, slept: {json.dumps(o.now() - began >= timedelta(milliseconds=30))}"


get_total = Query[None, int]("total")
raise_by = Update[int, int]("raise")
order = Update[str, str]("order")


@orchestrator("handlers")
async def handlers(o: Orchestration) -> str:
    total = 0

    def check(amount: int) -> None:
        if amount < 0:
            raise Declined("it was declined")

    def apply(amount: int) -> int:
        nonlocal total
        total += amount
        return total

    get_total.handle(o, lambda: total)
    raise_by.check(o, check)
    raise_by.handle(o, apply)
    await o.wait_until(lambda: total >= 10)
    o.set_custom_status(total)
    o.set_tag("total", str(total))
    return "enough"


@orchestrator("received-update")
async def received_update(o: Orchestration) -> str:
    asked = await order.receive(o)
    try:
        asked.reply(await work.call(o, asked.input))
    except Declined as e:
        asked.fail(e)
    return await yes.wait(o)


@orchestrator("race")
async def race(o: Orchestration) -> str:
    steps = work.start(o, "a"), work.start(o, "b")
    return await steps[await o.race(*steps)]


@orchestrator("all")
async def both(o: Orchestration) -> str:
    return " ".join(await o.all([work.start(o, "a"), work.start(o, "b")]))


@orchestrator("saga")
async def three_steps(o: Orchestration) -> str:
    async with o.saga() as saga:
        await saga.call(work, undo, "a")
        await saga.call(work, undo, "b")
        return await saga.call(work, undo, "c")


@orchestrator("parallel-saga")
async def parallel_saga(o: Orchestration) -> str:
    async with o.saga() as saga:
        await saga.call(work, refund, "a")
        saga.on_failure("the gift", lambda: undo.call(o, "gift"))
        return " ".join(await asyncio.gather(saga.call(work, undo, "b"), saga.call(work, undo, "c")))


@orchestrator("saga-alternative")
async def saga_alternative(o: Orchestration) -> str:
    async with o.saga() as saga:
        first = saga.start(work, undo, "a")
        await yes.wait(o)
        await saga.undo(first)
        return await saga.call(work, undo, "b")


@orchestrator("transfer")
async def transfer(o: Orchestration) -> str:
    source, target = account.key(f"{o.instance_id}from"), account.key(f"{o.instance_id}to")
    async with o.critical(source, target):
        await add.call(o, source, 5)
        await work.call(o, "a")
        return str(await add.call(o, target, 7))


@orchestrator("entity")
async def entity(o: Orchestration) -> str:
    own = account.key(o.instance_id)
    await add.signal(o, own, 5)
    try:
        await add.call(o, own, -6)
    except Declined:
        await tell.signal(o, own, o.instance_id)
    return await yes.wait(o)


@orchestrator("map")
async def mapped(o: Orchestration) -> str:
    return " ".join(await o.map(["a", "b", "c"], lambda step: work.start(o, step), limit=2))


@orchestrator("batch")
async def batch(o: Orchestration) -> str:
    report = await o.batch(pages, work, 0, limit=1, tolerate=1)
    return f"{report.done} done, {report.failed} failed"


@orchestrator("versioned", version="1", default=True)
async def version_1(o: Orchestration) -> str:
    return await work.call(o, f"v1-as-{o.version}")


@orchestrator("versioned", version="2")
async def version_2(o: Orchestration) -> str:
    return await work.call(o, f"v2-as-{o.version}")


@orchestrator("rounds")
async def rounds(o: Orchestration, left: int) -> str:
    if left > 0:
        work.start(o, f"round{left}")
        rounds.continue_as_new(o, left - 1)
    return await yes.wait(o)


@orchestrator("stream")
async def stream(o: Orchestration) -> str:
    words.publish(o, "first")
    result = await speak.call(o)
    words.publish(o, "last")
    return result


@orchestrator("progress")
async def progress(o: Orchestration) -> str:
    return await resume.call(o)


@orchestrator("options")
async def options(o: Orchestration) -> str:
    await work.call(o, "a", limiter=Limiter("provider", calls=Rate(100, "1s")), limiter_key="tenant")
    await work.call(o, "b", retry=Retry(3, "10ms", backoff=3), timeout="1m", priority=2, fairness_key="tenant")
    await work.call(o, "c", at_most_once=True, schedule_to_close="1h")
    return await work.call(o, "d", local=True)


@orchestrator("large")
async def large(o: Orchestration) -> str:
    return str(len(await double.call(o, "x" * 2_500_000)))


@orchestrator("queued", queue=Queue("line", per_key=1), place=lambda step: Place(key=step[0]))
async def queued(o: Orchestration, step: str) -> str:
    return await work.call(o, step)


@orchestrator("double")
async def doubling(o: Orchestration, text: str) -> str:
    return await double.call(o, text)


yearly = Schedule("yearly", doubling, "tick", cron="0 0 1 1 *")


@orchestrator("unfit-result")
async def unfit_result(o: Orchestration) -> str:
    approved = await Activity[str, bool]("work").call(o, "false")
    return await work.call(o, "ship") if approved else "refused"


@orchestrator("bug")
async def bug(o: Orchestration) -> str:
    async with o.saga() as saga:
        await saga.call(work, undo, "a")
        return str(json.loads("{"))


async def patch(o: Orchestration, name: str) -> None:
    """Only the second release has the patches."""
    if os.environ["RELEASE"] == "2" and await o.patched(name):
        await work.call(o, name)


@orchestrator("replay")
async def replay(o: Orchestration) -> str:
    async with o.saga() as saga:
        id = await o.new_id()
        await patch(o, "early")
        await saga.call(work, undo, "a")
        await double.call(o, id)
        await o.race(yes.receive(o), o.timer("1ms"))
        await add.call(o, account.key(o.instance_id), 1)
        await saga.call(work, undo, "b")
        await yes.wait(o)
        await patch(o, "late")
        return await saga.call(work, undo, "c")

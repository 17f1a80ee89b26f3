"""The scenarios of the four rules."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

import reprise
from reprise import Orchestration, orchestrator

from .steps import Declined, account, child, no, stubborn, undo, work, yes


async def two_steps(o: Orchestration, name: str) -> str:
    await work.call(o, f"{name}1")
    return await work.call(o, f"{name}2")


@orchestrator("early-return")
async def early_return(o: Orchestration) -> str:
    work.start(o, "a")
    return "early"


@orchestrator("one-of-two")
async def one_of_two(o: Orchestration) -> str:
    work.start(o, "a")
    return await work.call(o, "b")


@orchestrator("idle-branch")
async def idle_branch(o: Orchestration) -> str:
    async def branch() -> None:
        await yes.wait(o)
        await work.call(o, "b")

    asyncio.create_task(branch())  # noqa: RUF006
    return await work.call(o, "a")


@orchestrator("busy-branch")
async def busy_branch(o: Orchestration) -> str:
    asyncio.create_task(two_steps(o, "a"))  # noqa: RUF006
    return await yes.wait(o)


@orchestrator("branches")
async def branches(o: Orchestration) -> str:
    await asyncio.gather(two_steps(o, "a"), two_steps(o, "b"))
    return await work.call(o, "c")


@orchestrator("caught-branches")
async def caught_branches(o: Orchestration) -> str:
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(two_steps(o, "a"))
            group.create_task(two_steps(o, "b"))
    except* Declined:
        pass
    return await work.call(o, "c")


@orchestrator("scope")
async def in_scope(o: Orchestration) -> str:
    async with o.scope():
        work.start(o, "a")
    return await work.call(o, "b")


@orchestrator("competing-branches")
async def competing_branches(o: Orchestration) -> str:
    winner = ""

    async def compete(name: str) -> None:
        nonlocal winner
        winner = await two_steps(o, name)
        scope.cancel()

    async with o.scope() as scope:
        await asyncio.gather(compete("a"), compete("b"), return_exceptions=True)
    return winner


@orchestrator("background")
async def background(o: Orchestration) -> str:
    async def keep_lease() -> None:
        try:
            await two_steps(o, "lease")
        except Declined:
            scope.cancel()

    async with o.scope() as scope:
        o.background(keep_lease)
        await work.call(o, "a")
    return await work.call(o, "b")


@orchestrator("two-steps")
async def straight(o: Orchestration) -> str:
    return await two_steps(o, "a")


@orchestrator("stubborn")
async def call_stubborn(o: Orchestration) -> str:
    return await stubborn.call(o, "a")


async def with_cleanup(o: Orchestration, step: str) -> str:
    try:
        return await work.call(o, step)
    finally:
        with contextlib.suppress(reprise.Error):
            await undo.call(o, step)


async def with_shielded_cleanup(o: Orchestration, step: str) -> str:
    try:
        return await work.call(o, step)
    finally:
        async with o.shielded():
            await undo.call(o, step)


@orchestrator("cleanup")
async def cleanup(o: Orchestration) -> str:
    return await with_cleanup(o, "a")


@orchestrator("cleanup-after-wait")
async def cleanup_after_wait(o: Orchestration) -> str:
    return await wait_with_cleanup(o)


async def wait_with_cleanup(o: Orchestration) -> str:
    try:
        return await yes.wait(o)
    finally:
        await undo.call(o, "a")


@orchestrator("cleanup-in-catch")
async def cleanup_in_catch(o: Orchestration) -> str:
    try:
        return await yes.wait(o)
    except reprise.Error:
        await undo.call(o, "a")
        raise


@orchestrator("cleanup-within")
async def cleanup_within(o: Orchestration) -> str:
    try:
        async with o.within("1s"):
            return await wait_with_cleanup(o)
    except reprise.Timeout:
        return "late"


@orchestrator("shielded-cleanup")
async def shielded_cleanup(o: Orchestration) -> str:
    return await with_shielded_cleanup(o, "a")


async def in_branches(branch: Callable[[str], Awaitable[object]]) -> str:
    await asyncio.gather(branch("a"), branch("b"))
    return "both"


async def saga_steps(saga: reprise.Saga, name: str) -> None:
    await saga.call(work, undo, f"{name}1")
    await saga.call(work, undo, f"{name}2")


@orchestrator("sagas-in-branches")
async def sagas_in_branches(o: Orchestration) -> str:
    async def branch(name: str) -> None:
        async with o.saga() as saga:
            await saga_steps(saga, name)

    return await in_branches(branch)


@orchestrator("branches-in-saga")
async def branches_in_saga(o: Orchestration) -> str:
    async with o.saga() as saga:
        return await in_branches(lambda name: saga_steps(saga, name))


@orchestrator("cleanups-in-branches")
async def cleanups_in_branches(o: Orchestration) -> str:
    return await in_branches(lambda name: with_cleanup(o, name))


@orchestrator("shields-in-branches")
async def shields_in_branches(o: Orchestration) -> str:
    return await in_branches(lambda name: with_shielded_cleanup(o, name))


@orchestrator("events-in-branches")
async def events_in_branches(o: Orchestration) -> str:
    async def branch(name: str) -> None:
        await yes.wait(o)
        await work.call(o, name)

    return await in_branches(branch)


@orchestrator("section-in-branch")
async def section_in_branch(o: Orchestration) -> str:
    async def locked() -> None:
        async with o.critical(account.key(o.instance_id)):
            await two_steps(o, "b")

    await asyncio.gather(two_steps(o, "a"), locked())
    return "both"


@orchestrator("children-in-branches")
async def children_in_branches(o: Orchestration) -> str:
    return await in_branches(lambda name: child.call(o, name, id=o.instance_id + name))


@orchestrator("ignored-cancellation")
async def ignored_cancellation(o: Orchestration) -> str:
    try:
        return await yes.wait(o)
    except reprise.Canceled:
        return "ignored"


@orchestrator("own-error")
async def own_error(o: Orchestration) -> str:
    work.start(o, "a")
    await yes.wait(o)
    raise Declined("it was declined")


@orchestrator("wrapped-error")
async def wrapped_error(o: Orchestration) -> str:
    try:
        return await work.call(o, "a")
    except reprise.Error as e:
        raise reprise.Error("charge the card") from e


@orchestrator("first-message")
async def first_message(o: Orchestration) -> str:
    await work.call(o, "a")
    votes = yes.receive(o), no.receive(o)
    return await votes[await o.race(*votes)]


@orchestrator("deadline")
async def with_deadline(o: Orchestration) -> str:
    deadline = o.timer("10ms")
    await work.call(o, "a")
    vote = yes.receive(o)
    return await vote if await o.race(vote, deadline) == 0 else "too late"


@orchestrator("loser")
async def loser(o: Orchestration) -> str:
    no.receive(o)
    await o.race(yes.receive(o), o.timer("1ms"))
    await work.call(o, "a")
    return " ".join([await yes.wait(o), *await no.try_receive(o)])


@orchestrator("within")
async def within(o: Orchestration) -> str:
    inside = ""
    try:
        async with o.within("10ms"):
            try:
                inside = await o.with_timeout("14d", yes.receive(o))
            except reprise.Timeout:
                inside = "timeout"
            except reprise.Canceled:
                inside = "canceled"
                raise
    except reprise.Timeout:
        return f"{inside} inside, timeout outside"
    return inside


@orchestrator("long-limit")
async def long_limit(o: Orchestration) -> str:
    async with o.within("1h"):
        return await yes.wait(o)

"""The descriptors and activities that the scenarios share."""

import asyncio
import contextlib
import os
from urllib.parse import urlencode

import reprise
from reprise import Entity, EntityContext, Event, Orchestration, Page, Retry, Stream, Undo, activity, orchestrator


class Declined(reprise.Error, code="declined"): ...


yes = Event[str]("yes")
no = Event[str]("no")
words = Stream[str]("words")
account = Entity[int]("account")


async def effect(step: str) -> str:
    """Asks the test's ledger for an effect. The test decides when and how that ends."""
    attempt = reprise.attempt()
    query = urlencode({"hub": attempt.task_hub, "run": attempt.instance_id, "step": step, "key": attempt.key})
    reader, writer = await asyncio.open_connection(*os.environ["LEDGER"].split(":"))
    with contextlib.closing(writer):
        writer.write(f"GET /?{query} HTTP/1.0\r\n\r\n".encode())
        status = int((await reader.readline()).split()[1])
    if status == 402:
        raise Declined("it was declined")
    if status != 204:
        raise ConnectionError("the ledger is in trouble")
    return step


@activity("work")
async def work(step: str) -> str:
    return await effect(step)


@activity("stubborn")
def stubborn(step: str) -> str:
    return asyncio.run(effect(step))  # nothing interrupts a plain function


@activity("undo")
async def undo(step: str) -> str:
    return await effect(f"undo-{step}")


@activity("refund")
async def refund(step: Undo[str, str]) -> str:
    return await effect(f"refund-{step.output}")


@activity("list")
def pages(page: int) -> Page[str, int]:
    return Page(["a", "b"], next=1) if page == 0 else Page(["c"])


@activity("double")
def double(text: str) -> str:
    return text + text


@activity("resume", retry=Retry(2, "10ms"), heartbeat_timeout="1m")
async def resume() -> str:
    saved = reprise.attempt().progress(str)
    reprise.attempt().heartbeat("half")
    return await effect(f"from-{saved or 'start'}")


@activity("speak", retry=Retry(2, "10ms"))
async def speak() -> str:
    words.write(f"attempt-{reprise.attempt().number}")
    return await effect("a")


@orchestrator("child")
async def child(o: Orchestration, step: str) -> str:
    return await work.call(o, step)


@account.operation("add")
def add(e: EntityContext[int], amount: int) -> int:
    e.state += amount
    if e.state < 0:
        raise Declined("it was declined")
    return e.state


@account.operation("tell")
def tell(e: EntityContext[int], run: str) -> None:
    yes.send(e, run, str(e.state))

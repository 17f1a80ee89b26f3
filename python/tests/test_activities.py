import asyncio
import threading
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, assert_type

import pytest

import reprise
from reprise import Orchestration
from reprise.testing import Environment
from shop import HOUR, Declined, Shop, approved, flow, run


def test_trouble_is_retried_with_the_same_key_and_the_progress() -> None:
    keys = set()

    @reprise.activity(
        "import", limiter=reprise.Limiter("db", calls=reprise.Rate(1, "1s")), limits=reprise.Limits(at_once=1)
    )
    def work() -> int:
        a = reprise.attempt()
        keys.add(a.key)
        done = (a.progress(int) or 0) + 10
        a.heartbeat(done)
        a.spent(1)
        if a.number == 1:
            raise ConnectionError
        if a.number == 2:
            raise reprise.RetryAfter(HOUR)
        return done

    with Environment([work]) as env:
        began = env.now()
        assert assert_type(env.execute(work.job()), int) == 30
        assert env.now() - began >= HOUR
    assert len(keys) == 1


def test_an_activity_that_cancels_its_own_task_is_retried() -> None:
    @reprise.activity("watched")
    async def watched() -> int:
        if reprise.attempt().number == 1 and (task := asyncio.current_task()):
            asyncio.get_running_loop().call_soon(task.cancel)
            await asyncio.Event().wait()
        return reprise.attempt().number

    with Environment([watched]) as env:
        assert env.execute(watched.job()) == 2


def test_an_error_has_each_class_whose_code_it_has() -> None:
    @reprise.activity("pay", retry=reprise.Retry(5, not_on=[Declined]))
    async def pay() -> None:
        raise OSError if reprise.attempt().number == 1 else Declined

    @reprise.activity("parse")
    def parse() -> None:
        raise reprise.NonRetryable from ValueError("bad file")

    async def code(o: Orchestration) -> Any:
        first, second = await asyncio.gather(pay.call(o), parse.call(o), return_exceptions=True)
        return [isinstance(first, Declined), isinstance(first, reprise.OutcomeUnknown), "bad file" in str(second)]

    assert run(code, pay, parse) == [True, True, True]


@pytest.mark.parametrize("plain", [True, False])
def test_an_activity_sees_its_cancellation(plain: bool) -> None:
    begun, ended = threading.Event(), threading.Event()

    def blocks() -> None:
        try:
            begun.set()
            reprise.attempt().sleep(HOUR)
        finally:
            ended.set()

    async def waits() -> None:
        try:
            begun.set()
            await asyncio.sleep(3600)
        finally:
            ended.set()

    slow = reprise.Activity[None, None]("slow")
    with Environment([slow.bind(blocks) if plain else slow.bind(waits)]) as env:
        job = env.start(slow.job())
        assert begun.wait(60)
        env.cancel(job)
        with pytest.raises(reprise.Canceled) as raised:
            env.result(job)
        assert ended.is_set() and isinstance(raised.value, reprise.OutcomeUnknown)


def test_a_fake_may_take_simulated_time() -> None:
    slow = reprise.Activity[None, None]("slow", timeout="1m", retry=reprise.Retry(1))
    env: Environment
    with Environment([slow.bind(lambda: env.sleep(HOUR))]) as env, pytest.raises(reprise.Timeout):
        env.execute(slow.job())


def test_the_sleep_of_an_attempt_takes_simulated_time() -> None:
    slow = reprise.Activity[None, None]("slow", timeout="2h")
    with Environment([slow.bind(lambda: reprise.attempt().sleep(HOUR))]) as env:
        env.execute(slow.job())
        assert env.now().hour == 1


def test_a_stream_retracts_a_failed_attempt() -> None:
    tokens = reprise.Stream[str]("tokens")

    @reprise.activity("talk")
    async def talk() -> None:
        tokens.write(f"try {reprise.attempt().number}")
        if reprise.attempt().number == 1:
            raise OSError

    async def code(o: Orchestration) -> None:
        tokens.publish(o, "hello")
        await talk.call(o)

    with Shop(code, talk) as shop:
        items: list[reprise.Item[str]] = []
        for item in shop.read(shop.start(flow, id="x"), tokens):
            item.apply(items)
        assert [item.value for item in items] == ["hello", "try 2"]
        assert next(shop.read("x", tokens, final_only=True)).index == 0


def test_an_item_that_is_refused_fails_its_attempt() -> None:
    talk = reprise.Activity[None, None]("talk", retry=reprise.Retry(1))
    with (
        Environment([talk.bind(lambda: reprise.Stream[str]("s").write("x" * 300_000))]) as env,
        pytest.raises(reprise.Ended),
    ):
        env.execute(talk.job())


def test_blobs() -> None:
    @reprise.activity("shout")
    async def shout(file: reprise.Blob) -> reprise.Blob:
        client = reprise.attempt().client
        return await client.write_blob(b"".join([piece.upper() async for piece in client.read_blob(file)]))

    with Environment([shout]) as env:
        loud = env.execute(shout.job(), env.write_blob(b"a" * 600_000))
        assert (loud.size, b"".join(env.read_blob(loud))) == (600_000, b"A" * 600_000)


def test_a_document_of_30_mb() -> None:
    @reprise.activity("upper")
    def upper(text: str) -> str:
        return text.upper()

    @reprise.orchestrator("document")
    async def document(o: Orchestration, text: str) -> int:
        return (await upper.call(o, text)).count("A")

    with Environment([upper, document]) as env:
        assert env.execute(document, "a" * 30_000_000) == 30_000_000


def test_a_failed_call_of_the_client_is_trouble() -> None:
    @reprise.activity("tell")
    def tell() -> int:
        a = reprise.attempt()
        if a.number == 1:
            a.sync_client.raise_event("nobody", approved, True)
        return a.number

    with Environment([tell]) as env:
        assert env.execute(tell.job()) == 2


def test_the_async_client() -> None:
    async def code(o: Orchestration) -> bool:
        return await approved.wait(o)

    async def calls(client: reprise.Client) -> None:
        assert await client.result(await client.start(flow, id="x", once=True, send=(approved, True))) is True
        with pytest.raises(reprise.CallError) as raised:
            await client.start(flow, id="x")
        assert raised.value.code == "exists"
        await client.terminate(await client.start(flow, id="y"), "enough")
        with pytest.raises(reprise.Terminated):
            await client.result(flow.handle("y"))

    with Shop(code) as shop:
        asyncio.run(calls(shop.async_client))


def test_a_queue_and_a_schedule() -> None:
    @dataclass
    class Doc:
        customer: str

    @reprise.orchestrator(
        "process",
        queue=reprise.Queue("docs", per_key=1),
        place=lambda doc: reprise.Place(doc.customer, tags={"customer": doc.customer}),
    )
    async def process(o: Orchestration, doc: Doc) -> int:
        await o.sleep(HOUR)
        return o.now().hour

    ticks: list[int] = []
    tick = reprise.Activity[int, None]("tick").bind(ticks.append)
    with Environment([process, tick, reprise.Schedule("daily", tick.job(), 7, cron="0 2 * * *")]) as env:
        runs = [env.start(process, Doc(customer)) for customer in "aab"]
        assert [env.result(each) for each in runs] == [1, 2, 1]
        assert env.status(runs[2])["tags"]["customer"] == "b"
        env.sleep(timedelta(days=2))
    assert ticks == [7, 7, 7]


def test_the_host_refuses_a_wrong_option() -> None:
    with pytest.raises(reprise.HostError, match="soon"):
        Environment([reprise.Activity[None, None]("a", timeout="soon").bind(lambda: None)])


def test_an_activity_whose_result_does_not_fit_is_not_repeated() -> None:
    calls = []

    @reprise.activity("pay")
    def pay() -> int:
        calls.append(1)
        return True

    with Environment([pay]) as env, pytest.raises(reprise.CallError, match="expected int, got bool"):
        env.execute(pay.job())
    assert calls == [1]

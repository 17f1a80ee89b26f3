import json
from dataclasses import dataclass
from typing import assert_type

import pytest

import reprise
from reprise import EntityContext, Orchestration
from reprise.testing import Environment
from shop import HOUR, Declined, Shop, approved, flow

account = reprise.Entity[int]("account")
alice, bob = account.key("alice"), account.key("bob")


@account.operation("add")
def add(e: EntityContext[int], cents: int) -> int:
    e.state += cents
    if e.state < 0:
        raise Declined
    return e.state


@account.operation("take")
def take(e: EntityContext[int], cents: int) -> None:
    e.state -= cents


@account.operation("close")
def close(e: EntityContext[int]) -> None:
    add.signal(e, bob, e.state, at=e.now() + HOUR)
    approved.send(e, "waiter", True)
    e.delete()


@account.operation("break")
def divide(e: EntityContext[int]) -> None:
    e.state //= 0


def test_operations_are_transactions() -> None:
    async def code(o: Orchestration) -> bool:
        return await approved.wait(o)

    with Shop(code, account) as shop:
        assert assert_type(shop.call(alice, add, 5), int) == 5
        with pytest.raises(Declined):
            shop.call(alice, add, -6)
        assert (shop.state(alice), shop.state(bob)) == (5, None)
        waiter = shop.start(flow, id="waiter")
        shop.signal(alice, close)
        assert shop.result(waiter) is True
        shop.sleep(2 * HOUR)
        assert (shop.state(alice), shop.state(bob)) == (None, 5)


def test_a_critical_section_with_a_saga() -> None:
    async def code(o: Orchestration) -> None:
        await add.signal(o, alice, 10)
        async with o.critical(alice, bob), o.saga() as saga:
            await add.call(o, alice, -4)
            saga.on_failure("the withdrawal", lambda: add.call(o, alice, 4))
            await add.call(o, bob, -1)

    with Shop(code, account) as shop:
        with pytest.raises(Declined):
            shop.execute(flow)
        assert shop.call(alice, add, 0) == 10


def test_an_operation_is_a_step_of_a_saga() -> None:
    async def code(o: Orchestration) -> None:
        async with o.saga() as saga:
            assert assert_type(await saga.call(add.on(alice), take.on(alice), 4), int) == 4
            await saga.call(add.on(bob), take.on(bob), -1)

    with Shop(code, account) as shop:
        with pytest.raises(Declined):
            shop.execute(flow)
        assert (shop.call(alice, add, 0), shop.call(bob, add, 0)) == (0, 0)


def test_a_bug_parks_the_entity() -> None:
    with Environment([account]) as env, pytest.raises(reprise.CallError, match="ZeroDivisionError"):
        env.call(alice, divide)


def test_only_a_write_must_know_all_fields_of_the_state() -> None:
    @dataclass
    class Card:
        points: int

    card = reprise.Entity[Card]("card")

    @card.operation("earn")
    def earn(e: EntityContext[Card], points: int) -> None:
        e.state.points += points

    question = {"to": 1, "target": {}, "state": {"points": 1, "tier": "gold"}}
    assert json.loads(earn._operate(question, b"0")[8:]) == {"op": "idle", "to": 1}
    failure = json.loads(earn._operate(question, b"1")[8:])["err"]
    assert failure["unfit"] and "'tier' would be lost" in failure["message"]


def test_each_entity_gets_a_copy_of_the_initial_value() -> None:
    log = reprise.Entity[list[int]]("log", initial=[0])

    @log.operation("add")
    def add(e: reprise.EntityContext[list[int]]) -> list[int]:
        e.state.append(1)
        return e.state

    with Environment([log]) as env:
        assert [env.call(log.key(key), add) for key in "ab"] == [[0, 1], [0, 1]]

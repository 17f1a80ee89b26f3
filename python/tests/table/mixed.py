"""The worker that calls those of the other languages, and that they call."""

from dataclasses import dataclass
from functools import partial

import reprise
from reprise import Activity, Entity, EntityContext, Operation, Orchestration, Orchestrator


@dataclass
class OverLimit(reprise.Error, code="over-limit"):
    limit: int


@dataclass
class Payment:
    payer: str
    cents: int


till = Entity[int]("python.till")


@reprise.activity("python.activity")
def pay(payment: Payment) -> str:
    if payment.cents > 100:
        raise OverLimit(limit=100)
    return f"python took {payment.cents} from {payment.payer}"


@reprise.orchestrator("python.child")
async def pay_as_child(o: Orchestration, payment: Payment) -> str:
    return await pay.call(o, payment)


@till.operation("pay")
def pay_at_till(e: EntityContext[int], payment: Payment) -> str:
    return str(pay(payment))


@reprise.orchestrator("python.caller")
async def caller(o: Orchestration, language: str) -> list[str]:
    their_till = Entity[int](f"{language}.till")
    calls = [
        partial(Activity[Payment, str](f"{language}.activity").call, o),
        partial(Orchestrator[Payment, str](f"{language}.child").call, o),
        partial(Operation[int, Payment, str](their_till, "pay").call, o, their_till.key("a")),
    ]
    answers = []
    for cents in 7, 101:
        for call in calls:
            try:
                answers.append(await call(Payment("Zoë <&>", cents)))
            except OverLimit as e:
                answers.append(f"the limit is {e.limit}")
    return answers


reprise.Worker([pay, pay_as_child, till, caller]).run()

"""A support agent. It loops over a model and tools, streams its words, and asks a person before it refunds."""

from datetime import timedelta

import reprise

import mock_model
from mock_model import Message, ToolCall

MAX_ROUNDS = 10

output = reprise.Stream[str]("output")
approved = reprise.Event[bool]("approved")
waits_for = reprise.Query[None, ToolCall | None]("waits-for")
provider = reprise.Limiter("model", calls=reprise.Rate(20, timedelta(seconds=1)))

ORDERS = {"42": "a lamp that arrived damaged", "43": "a chair that is on its way"}


class NoOrder(reprise.Error, code="no_order"): ...


class NoAnswer(reprise.Error, code="no_answer"): ...


@reprise.activity("model.ask", limiter=provider, no_effect=True, timeout=timedelta(minutes=2))
async def ask(conversation: list[Message]) -> Message:
    answer = Message("model", "")
    async for part in mock_model.reply(conversation):
        if isinstance(part, ToolCall):
            answer.calls.append(part)
        else:
            output.write(part)  # if this attempt fails, readers are told to remove its words
            answer.text += part
    return answer


@reprise.activity("order.look_up", no_effect=True)
def look_up(order: str) -> str:
    if order not in ORDERS:
        raise NoOrder(f"there is no order {order}")
    return f"order {order} is {ORDERS[order]}"


@reprise.activity("order.refund")
def refund(order: str) -> str:
    print(f"refunding order {order} with the idempotency key {reprise.attempt().key}")
    return f"order {order} is refunded"


@reprise.orchestrator("agent")
async def agent(o: reprise.Orchestration, question: str) -> str:
    asking: ToolCall | None = None
    waits_for.handle(o, lambda: asking)

    async def use(call: ToolCall) -> str:
        nonlocal asking
        if call.tool == "look_up":
            return await look_up.call(o, call.order)
        if call.tool != "refund":
            return f"there is no tool {call.tool}"
        asking = call
        output.publish(o, f"\n[may I refund order {call.order}?]\n")
        try:
            yes = await o.with_timeout(timedelta(days=3), approved.receive(o))
        except reprise.Timeout:
            return "nobody has approved the refund in time"
        finally:
            asking = None
        return await refund.call(o, call.order) if yes else "the refund was refused"

    conversation = [Message("user", question)]
    for _ in range(MAX_ROUNDS):
        answer = await ask.call(o, conversation)
        if not answer.calls:
            return answer.text.strip()
        conversation.append(answer)
        for call in answer.calls:
            try:
                result = await use(call)
            except NoOrder as e:  # the model decides what to do about it
                result = str(e)
            conversation.append(Message("tool", result))
    raise NoAnswer(f"no answer after {MAX_ROUNDS} rounds")


if __name__ == "__main__":
    reprise.Worker([agent, ask, look_up, refund]).run()

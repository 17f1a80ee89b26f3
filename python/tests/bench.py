"""The worker for the workloads W1, W6 and W16 of bench/, which has the same code in Go."""

import random
from dataclasses import dataclass

import reprise
from reprise import Orchestration

PAD = "x" * 80
LETTERS = (b"abcdefghijklmnopqrstuvwxyz .,01" * 9)[:256]


@dataclass
class Value:
    n: int
    pad: str


@dataclass
class Talk:
    Steps: int
    MessageBytes: int


@dataclass
class Message:
    Role: str
    Text: str


@dataclass
class Prompt:
    Step: int
    Messages: list[Message]
    Left: int
    MessageBytes: int


go_on = reprise.Event[None]("go-on")


@reprise.activity("bench.step")
async def step(value: Value) -> Value:
    return Value(value.n + 1, PAD)


@reprise.orchestrator("bench.sequence")
async def sequence(o: Orchestration, value: Value) -> Value:
    at = Value(0, PAD)
    for _ in range(value.n):
        at = await step.call(o, at)
    return at


@reprise.activity("bench.neighbours-step")
async def neighbours_step(value: Value) -> Value:
    return value


@reprise.orchestrator("bench.neighbour")
async def neighbour(o: Orchestration, value: Value) -> Value:
    return await neighbours_step.call(o, value)


@reprise.activity("bench.ask-model")
async def ask_model(prompt: Prompt) -> Message:
    if len(prompt.Messages) != prompt.Step:
        raise ValueError(f"step {prompt.Step} has got {len(prompt.Messages)} messages")
    return Message("assistant", random.randbytes(prompt.MessageBytes).translate(LETTERS).decode())


@reprise.orchestrator("bench.talker")
async def talker(o: Orchestration, talk: Talk) -> int:
    messages: list[Message] = []
    for i in range(talk.Steps):
        if i == talk.Steps - 1:
            await go_on.wait(o)
        messages.append(await ask_model.call(o, Prompt(i, messages, talk.Steps - i, talk.MessageBytes)))
    return sum(len(message.Text) for message in messages)


if __name__ == "__main__":
    reprise.Worker([step, sequence, neighbours_step, neighbour, ask_model, talker]).run()

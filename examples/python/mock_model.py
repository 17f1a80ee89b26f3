"""Stands for a language model, so the example needs no account."""

import asyncio
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Literal


@dataclass
class ToolCall:
    tool: str
    order: str


@dataclass
class Message:
    role: Literal["user", "model", "tool"]
    text: str
    calls: list[ToolCall] = field(default_factory=list)


async def reply(conversation: list[Message], pause: float = 0.05) -> AsyncIterator[str | ToolCall]:
    """Yields the words of the next message, and the tools that it wants to use."""
    text, call = _decide(conversation)
    for word in text.split():
        await asyncio.sleep(pause)
        yield word + " "
    if call:
        yield call


def _decide(conversation: list[Message]) -> tuple[str, ToolCall | None]:
    question, last = conversation[0].text, conversation[-1]
    order = re.search(r"\d+", question)
    if not order:
        return "Which order do you mean?", None
    if last.role == "user":
        return "Let me look that up.", ToolCall("look_up", order[0])
    if "refund" in question.lower() and "damaged" in last.text:
        return "I will ask for a refund.", ToolCall("refund", order[0])
    return f"Here is what I have: {last.text}.", None

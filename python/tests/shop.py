"""The descriptors and fakes that the tests share."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import reprise
from reprise.testing import Environment

HOUR = timedelta(hours=1)


class Declined(reprise.Error, code="declined"): ...


@dataclass
class SoldOut(reprise.Error, code="sold_out"):
    left: int


charge = reprise.Activity[int, str]("charge")
refund = reprise.Activity[int, None]("refund")
ship = reprise.Activity[int, None]("ship")
approved = reprise.Event[bool]("approved")
flow = reprise.Orchestrator[None, Any]("flow")


class Shop(Environment):
    """Runs one function as the orchestrator `flow`. A charge below 0 is declined, and nothing can be shipped."""

    def __init__(self, function: Callable[[reprise.Orchestration], Awaitable[Any]], *more: reprise.Binding) -> None:
        self.done: list[str] = []
        super().__init__(
            [flow.bind(function), charge.bind(self._charge), refund.bind(self._refund), ship.bind(_ship), *more]
        )

    def _charge(self, cents: int) -> str:
        if cents < 0:
            raise Declined("no funds")
        self.done.append(f"charge {cents}")
        return f"receipt {cents}"

    def _refund(self, cents: int) -> None:
        self.done.append(f"refund {cents}")


async def _ship(count: int) -> None:
    raise SoldOut(left=3)


def run(function: Callable[[reprise.Orchestration], Awaitable[Any]], *more: reprise.Binding) -> Any:
    with Shop(function, *more) as shop:
        return shop.execute(flow)

"""The worker that binds an activity with options, and calls those of the other languages without them."""

import reprise
from reprise import Activity, Limiter, Orchestration, Rate


@reprise.activity("python.pay", at_most_once=True, limiter=Limiter("python.bank", calls=Rate(100, "1s")))
def pay(what: str) -> None:
    raise ConnectionError("the connection was reset")


@reprise.orchestrator("python.payer")
async def payer(o: Orchestration, language: str) -> None:
    await Activity[str, None](f"{language}.pay").call(o, "rent")


reprise.Worker([pay, payer]).run()

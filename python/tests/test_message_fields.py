"""No release drops a field of a message that another one knows."""

from dataclasses import dataclass, field
from typing import Any

import pytest
from pydantic import BaseModel, Field

import reprise
from conftest import Python, eventually
from reprise._dropped import dropped_from
from reprise._values import shape_of

WORKER = """
import dataclasses, sys, pydantic, reprise
name, field, kind = sys.argv[1:]
Vote = (pydantic.create_model("Vote", who=(str, ""), **{field: (bool, True)}) if kind == "model"
        else dataclasses.make_dataclass("Vote", [("who", str, ""), (field, bool, True)]))
update, event = reprise.Update[Vote, None]("vote"), reprise.Event[Vote]("vote")

@reprise.orchestrator(name)
async def approve(o: reprise.Orchestration) -> int:
    update.handle(o, lambda vote: None)
    await event.wait(o)
    await reprise.Event[None]("end").wait(o)
    return len(await event.try_receive(o))

reprise.Worker([approve], name=f"{name}-{field}", program=field).run()
"""
update, event, end = reprise.Update[Any, None]("vote"), reprise.Event[Any]("vote"), reprise.Event[None]("end")


def deploy(python: Python, client: reprise.SyncClient, name: str, field: str, kind: str) -> Any:
    worker = python("-c", WORKER, name, field, kind)
    eventually(lambda: f"{name}-{field}" in str(client.do("ListWorkers", {})))
    return worker


def stop(worker: Any) -> None:
    worker.terminate()
    worker.wait()


@pytest.mark.parametrize("kind", ["model", "dataclass"])
def test_a_replay_keeps_what_the_first_reading_has_kept(python: Python, node: str, kind: str) -> None:
    name = f"renamed-{kind}"
    with reprise.SyncClient(addresses=[node]) as client:
        worker = deploy(python, client, name, "veto", kind)
        by_event, by_update, harmless = (client.start(reprise.Orchestrator[None, int](name)) for _ in range(3))
        client.raise_event(by_event, event, {"who": "ann", "veto": False})
        client.update(by_update, update, {"who": "ann", "veto": True})
        client.raise_event(harmless, reprise.Event[None]("vote"))
        for run in by_event, harmless:
            client.update(run, update, {"who": "bob", "trace": {"id": 1}})
        stop(worker)
        deploy(python, client, name, "vetoed", kind)
        client.raise_event(harmless, reprise.Event[None]("vote"))
        for run in by_event, by_update, harmless:
            client.raise_event(run, end)
        assert client.result(harmless) == 1
        for run in by_event, by_update:
            eventually(lambda id=run.id: '"veto"' in str(client.do("Why", {"instanceId": id})))  # type: ignore[misc]


@pytest.mark.parametrize("kind", ["model", "dataclass"])
def test_a_rollback_does_not_drop_a_new_field(python: Python, node: str, kind: str) -> None:
    name = f"rollback-{kind}"
    with reprise.SyncClient(addresses=[node]) as client:
        stop(deploy(python, client, name, "veto", kind))
        deploy(python, client, name, "old", kind)
        for vote in {"who": "ann", "veto": True}, {"veto": True}, {"who": "ann", "veto": False}:
            run = client.start(reprise.Orchestrator[None, int](name))
            client.update(run, update, {"who": "ann", "trace": 1})
            with pytest.raises(reprise.CallError, match="veto"):
                client.update(run, update, vote)
            client.raise_event(run, event, vote)
            eventually(lambda id=run.id: 'read the event "vote"' in str(client.status(id)))  # type: ignore[misc]


PAYROLL = """
import dataclasses, sys, pydantic, reprise
name, field, kind = sys.argv[1:]
more = [(field, int | None, 5)] if field == "garnish" else []
Pay = (pydantic.create_model("Pay", gross=(int, 0), **{n: (t, d) for n, t, d in more}) if kind == "model"
       else dataclasses.make_dataclass("Pay", [("gross", int, 0), *more]))

@reprise.activity(name + ".look")
def look(sent: dict[str, int | None]) -> dict[str, int | None]:
    return sent

@reprise.orchestrator(name)
async def pay(o: reprise.Orchestration, sent: dict[str, int | None]) -> int:
    typed = reprise.Activity[dict[str, int | None], Pay](name + ".look")
    got = (await o.all([typed.start(o, sent), typed.start(o, sent)]))[0] if "all" in sent else await typed.call(o, sent)
    await reprise.Event[None]("end").wait(o)
    return got.gross

reprise.Worker([pay, look], name=f"{name}-{field}", program=field).run()
"""


@pytest.mark.parametrize("kind", ["model", "dataclass"])
def test_a_rollback_drops_no_field_of_a_result(python: Python, node: str, kind: str) -> None:
    name = f"payroll-{kind}"
    with reprise.SyncClient(addresses=[node]) as client:
        worker = python("-c", PAYROLL, name, "garnish", kind)
        results = {"garnish": 0}, {"garnish": 100, "all": 1}, {"garnish": None, "trace": 1}
        runs = [client.start(reprise.Orchestrator[Any, int](name), {"gross": 8} | more) for more in results]
        for run in runs:
            eventually(lambda id=run.id: "'end'" in str(client.do("Why", {"instanceId": id})))  # type: ignore[misc]
        stop(worker)
        python("-c", PAYROLL, name, "old", kind)
        for run in runs:
            client.raise_event(run, end)
        assert client.result(runs.pop()) == 8
        for run in runs:
            eventually(lambda id=run.id: 'field "garnish"' in str(client.do("Why", {"instanceId": id})))  # type: ignore[misc]


class Line(BaseModel):
    cents: int = Field(0, validation_alias="price", serialization_alias="amount")


@reprise.ignore("gone")
@dataclass
class Order:
    lines: list[Line] = field(default_factory=list)


def test_the_paths_of_dropped_fields() -> None:
    assert dropped_from(shape_of(Order), b'{"lines":[],"gone":1,"none":null}') == b""
    assert dropped_from(shape_of(Order), b'{"lines":[{"amount":1},{"amount":1,"tax":2}]}') == b'[["lines",1,"tax"]]'

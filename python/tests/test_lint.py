from pathlib import Path

import pytest

from reprise import lint

SOURCE = """
import os, random, time as clock, uuid
from datetime import datetime
import reprise
from reprise import Orchestration

def stamp():
    return datetime.now()

def unused():
    return clock.time()

@reprise.activity("a")
def activity() -> float:
    return clock.time()

@reprise.orchestrator("o")
async def flow(o) -> None:
    stamp(), o.now(), await o.random(), await activity.call(o)
    random.Random(await o.random()).choice([1]), clock.gmtime(0)
    random.choice([1])
    clock.time()  # reprise: ignore

async def part(o: "Orchestration") -> None:
    uuid.uuid4(), os.environ["A"]
    for x in set("ab"): pass
    names = {"a", "b"}
    for i, x in enumerate(names): pass
    [x for x in names - {"a"}]
    sorted(x for x in names), sorted(list(names)), len(names)
"""


def test_it_finds_mistakes_only_in_the_code_of_orchestrators() -> None:
    assert [(f.line, f.message) for f in lint.check(SOURCE)] == [
        (8, "datetime.datetime.now differs on replay; use o.now()"),
        (21, "random.choice differs on replay; use o.random"),
        (25, "uuid.uuid4 differs on replay; use o.new_id"),
        (25, "os.environ differs on replay; read it in an activity"),
        *((line, "the order of a set differs between processes; use sorted") for line in (26, 28, 29)),
    ]


def test_exit_codes(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert lint.main([str(tmp_path)]) == 0
    (tmp_path / "app.py").write_text(SOURCE)
    assert lint.main([str(tmp_path)]) == 1
    assert f"{tmp_path / 'app.py'}:8:12: datetime" in capsys.readouterr().out
    assert lint.main([str(tmp_path / "absent.py")]) == 2

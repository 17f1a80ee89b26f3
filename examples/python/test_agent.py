from collections.abc import Iterator
from datetime import timedelta

import pytest
from reprise.testing import Environment

from agent import agent, ask, look_up, refund, waits_for
from chat import chat
from mock_model import ToolCall


@pytest.fixture
def refunded() -> list[str]:
    return []


@pytest.fixture
def env(refunded: list[str]) -> Iterator[Environment]:
    def fake_refund(order: str) -> str:
        refunded.append(order)
        return "done"

    with Environment([agent, ask, look_up, refund.bind(fake_refund)]) as env:
        yield env


def test_the_model_hears_of_a_tool_that_fails(env: Environment) -> None:
    assert env.execute(agent, "Where is order 7?").endswith("there is no order 7.")


def test_nobody_approves_within_three_days(env: Environment, refunded: list[str]) -> None:
    run = env.start(agent, "Please refund order 42.")
    env.sleep(timedelta(days=2))
    assert env.query(run, waits_for) == ToolCall("refund", "42")
    assert "nobody has approved" in env.result(run)
    assert refunded == []


@pytest.mark.parametrize(("answer", "orders"), [("yes", ["42"]), ("no", [])])
def test_a_person_decides(
    env: Environment,
    refunded: list[str],
    answer: str,
    orders: list[str],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr("builtins.input", lambda prompt: answer)
    chat(env, "Please refund order 42.")
    assert "I will ask for a refund. \n[may I refund order 42?]\nHere is what I have" in capsys.readouterr().out
    assert refunded == orders

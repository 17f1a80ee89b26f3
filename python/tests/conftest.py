import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import reprise
from reprise._connection import find_host


def free_address() -> str:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{s.getsockname()[1]}"


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


@pytest.fixture(scope="session")
def node() -> Iterator[str]:
    """Returns the address of a real node."""
    address = free_address()
    command = [find_host(), "dev", "--api-addr", address, "--http", free_address(), "--log-level", "error"]

    def answers() -> bool:
        assert process.poll() is None
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", int(address.partition(":")[2]))) == 0

    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            eventually(answers)
            yield address
        finally:
            process.kill()


Python = Callable[..., subprocess.Popen[str]]


@pytest.fixture
def python(node: str, tmp_path: Path) -> Iterator[Python]:
    """Starts Python in the test's folder, with this package and the node."""
    started: list[subprocess.Popen[str]] = []
    path = os.pathsep.join(filter(None, [str(Path(reprise.__file__).parents[1]), os.environ.get("PYTHONPATH")]))
    env = os.environ | {"REPRISE_ADDRESS": node, "PYTHONPATH": path, "PYTHONUNBUFFERED": "1"}

    def start(*arguments: str) -> subprocess.Popen[str]:
        pipe = subprocess.PIPE
        started.append(
            subprocess.Popen([sys.executable, *arguments], cwd=tmp_path, env=env, text=True, stdin=pipe, stdout=pipe)
        )
        return started[-1]

    yield start
    for process in started:
        with process:
            process.kill()

import re
from pathlib import Path

import reprise
from conftest import Python, eventually

PAGE = Path(__file__).parents[2] / "docs/develop/python.md"


def test_the_page_works_as_written(python: Python, node: str, tmp_path: Path) -> None:
    for name, code in re.findall(r"```python\n# (\w+\.py)\n(.*?)```", PAGE.read_text(), re.DOTALL):
        (tmp_path / name).write_text(code)
    worker = python("shop.py")
    with reprise.SyncClient(addresses=[node]) as client:
        eventually(lambda: "order.place" in str(client.do("ListWorkers", {})))
    for _ in range(2):
        assert python("buy.py").communicate()[0] == "a parcel with a lamp\n"
    worker.terminate()
    assert worker.communicate()[0].count("charging 4200") == 1
    assert worker.returncode == 0
    assert "1 passed" in python("-m", "pytest").communicate()[0]
    assert python("-m", "reprise.lint").wait() == 0


def test_the_readme_of_the_project_works_as_written(python: Python, tmp_path: Path) -> None:
    (code,) = re.findall(r"```python\n(.*?)```", (PAGE.parents[2] / "README.md").read_text(), re.DOTALL)
    (tmp_path / "fulfil.py").write_text(code)
    program = """
from fulfil import charge, fulfil
from reprise.testing import Environment
with Environment([fulfil, charge]) as env:
    print(env.execute(fulfil, "your lamp"))
"""
    assert python("-c", program).communicate()[0].startswith("Enjoy your lamp. You paid with default/")

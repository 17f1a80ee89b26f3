"""Finds clocks, random numbers, sets and the environment in orchestrators: `python -m reprise.lint PATH...`.

It checks each function that is declared as an orchestrator or has a parameter of the type Orchestration, and the
functions of the same file that these call. The comment `# reprise: ignore` allows a line.
"""

import argparse
import ast
import fnmatch
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

__all__ = ["Finding", "check", "main"]

_ADVICE = {
    "use o.now()": (
        "time.time time.time_ns time.monotonic* time.perf_counter* time.process_time* datetime.datetime.now "
        "datetime.datetime.utcnow datetime.datetime.today datetime.date.today"
    ),
    "use o.sleep": "time.sleep asyncio.sleep",
    "use o.within or o.with_timeout": "asyncio.timeout asyncio.timeout_at asyncio.wait_for",
    "use o.race or o.first": "asyncio.wait asyncio.as_completed",
    "use o.new_id": "uuid.uuid1 uuid.uuid4 uuid.uuid6 uuid.uuid7",
    "use o.random": "random.* secrets.* os.urandom numpy.random.*",
    "read it in an activity": "os.environ os.getenv os.getpid",
}
_SEEDED = ("random.Random", "numpy.random.default_rng")  # these are fine with an argument
_CLOCK_BY_DEFAULT = ("time.gmtime", "time.localtime", "time.ctime")  # and so are these
_KEEP_ORDER = ("enumerate", "zip", "list", "tuple", "iter", "map", "filter", "join")
_ORDER_FREE = ("sorted", "set", "frozenset", "any", "all", "min", "max", "sum", "len")

_Function = ast.FunctionDef | ast.AsyncFunctionDef


@dataclass(frozen=True, order=True)
class Finding:
    line: int
    column: int
    message: str


def check(source: str) -> list[Finding]:
    """Returns the mistakes in the text of one module."""
    tree = ast.parse(source)
    module, lines = _Module(tree), source.split("\n")
    found = {
        Finding(node.lineno, node.col_offset + 1, message)
        for function in module.orchestrator_code()
        for node, message in module.mistakes(function)
    }
    return sorted(f for f in found if "# reprise: ignore" not in lines[f.line - 1])


class _Module:
    def __init__(self, tree: ast.Module) -> None:
        self.imported: dict[str, str] = {}
        self.functions = [node for node in ast.walk(tree) if isinstance(node, _Function)]
        for node in ast.walk(tree):
            if isinstance(node, ast.Import):
                for alias in node.names:
                    top = alias.name.partition(".")[0]
                    self.imported[alias.asname or top] = alias.name if alias.asname else top
            elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
                self.imported |= {alias.asname or alias.name: f"{node.module}.{alias.name}" for alias in node.names}

    def name_of(self, node: ast.AST) -> str:
        """Returns the full name of something that was imported, or an empty text."""
        if isinstance(node, ast.Attribute):
            return f"{owner}.{node.attr}" if (owner := self.name_of(node.value)) else ""
        return self.imported.get(node.id, "") if isinstance(node, ast.Name) else ""

    def orchestrator_code(self) -> list[_Function]:
        code = [f for f in self.functions if self._takes_orchestration(f) or self._has(f, "reprise.orchestrator")]
        for function in code:  # it grows
            called = {n.func.id for n in ast.walk(function) if isinstance(n, ast.Call) and isinstance(n.func, ast.Name)}
            code += [f for f in self.functions if f.name in called and f not in code]
        return code

    def _has(self, function: _Function, decorator: str) -> bool:
        return any(isinstance(d, ast.Call) and self.name_of(d.func) == decorator for d in function.decorator_list)

    def _takes_orchestration(self, function: _Function) -> bool:
        arguments = (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs)
        hints = [ast.unparse(a.annotation).strip("'") for a in arguments if a.annotation]
        return any(hint.rpartition(".")[2] == "Orchestration" for hint in hints)

    def mistakes(self, function: _Function) -> Iterator[tuple[ast.expr, str]]:
        nodes = [node for statement in function.body for node in ast.walk(statement)]
        with_arguments = {node.func for node in nodes if isinstance(node, ast.Call) and (node.args or node.keywords)}
        sets = _set_variables(function)
        unordered = {n.args[0] for n in nodes if isinstance(n, ast.Call) and n.args and _called(n) in _ORDER_FREE}
        loops = [n for n in nodes if isinstance(n, ast.For)]
        in_order = [n for n in nodes if isinstance(n, ast.ListComp | ast.DictComp | ast.GeneratorExp)]
        sources = [n.iter for n in loops] + [g.iter for n in in_order if n not in unordered for g in n.generators]
        sources += [n.value for n in nodes if isinstance(n, ast.Starred)]
        for node in nodes:
            if isinstance(node, ast.Call) and _called(node) in _KEEP_ORDER and node not in unordered:
                sources += node.args
        for source in sources:
            if _is_set(source, sets):
                yield source, "the order of a set differs between processes; use sorted"
        for node in nodes:
            if not isinstance(node, ast.Attribute | ast.Name) or not (name := self.name_of(node)):
                continue
            if name in (*_SEEDED, *_CLOCK_BY_DEFAULT) and node in with_arguments:
                continue
            for advice, patterns in _ADVICE.items():
                if any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns.split()):
                    yield node, f"{name} differs on replay; {advice}"
            if name in _CLOCK_BY_DEFAULT:
                yield node, f"{name} differs on replay; use o.now()"


def _called(call: ast.Call) -> str:
    if isinstance(call.func, ast.Attribute):
        return "join" if call.func.attr == "join" else ""
    return call.func.id if isinstance(call.func, ast.Name) else ""


def _set_variables(function: _Function) -> set[str]:
    """Returns the names that get only sets in this function."""
    values: dict[str, list[ast.expr]] = {}
    for node in ast.walk(function):
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name):
            values.setdefault(node.target.id, []).append(node.annotation)
        elif isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
            values.setdefault(node.targets[0].id, []).append(node.value)
    sets: set[str] = set()
    while more := {name for name, all_ in values.items() if all(_is_set(v, sets) for v in all_)} - sets:
        sets |= more
    return sets


def _is_set(node: ast.expr, sets: set[str]) -> bool:
    """Reports whether an expression is a set, or the type of one."""
    match node:
        case ast.Name(name):
            return name in sets
        case ast.Call(ast.Name(name)) | ast.Subscript(ast.Name(name)):
            return name in ("set", "frozenset")
        case ast.Call(ast.Attribute(owner, "union" | "intersection" | "difference" | "copy")):
            return _is_set(owner, sets)
        case ast.BinOp(left, ast.BitOr() | ast.BitAnd() | ast.BitXor() | ast.Sub(), right):
            return _is_set(left, sets) or _is_set(right, sets)
    return isinstance(node, ast.Set | ast.SetComp)


def _files(path: Path) -> Iterator[Path]:
    if not path.is_dir():
        yield path
        return
    for entry in sorted(path.iterdir()):
        if entry.is_dir() and not entry.name.startswith(".") and not (entry / "pyvenv.cfg").exists():
            yield from _files(entry)
        elif entry.suffix == ".py":
            yield entry


def main(arguments: list[str] | None = None) -> int:
    """Prints the mistakes. The exit code is 1 if there are any, and 2 if a file cannot be read."""
    parser = argparse.ArgumentParser(prog="python -m reprise.lint", description=__doc__)
    parser.add_argument("paths", nargs="*", type=Path, default=[Path()], metavar="PATH")
    code = 0
    for path in parser.parse_args(arguments).paths:
        for file in _files(path):
            try:
                findings = check(file.read_text(encoding="utf-8-sig"))
            except (OSError, SyntaxError, ValueError) as e:
                print(f"check {file}: {e}", file=sys.stderr)
                code = 2
                continue
            for f in findings:
                print(f"{file}:{f.line}:{f.column}: {f.message}")
                code = code or 1
    return code


if __name__ == "__main__":
    sys.exit(main())

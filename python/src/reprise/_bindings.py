"""The code of a worker, by the names that the host asks for."""

import hashlib
import inspect
import sys
import sysconfig
from collections.abc import Iterable
from typing import Any, TypeAlias

from ._connection import Header
from ._dropped import describe_messages
from ._entities import Entity, Operation
from ._options import Queue, wire
from ._steps import Activity, Orchestrator, Schedule

Binding: TypeAlias = (
    Activity[Any, Any] | Orchestrator[Any, Any] | Entity[Any] | Operation[Any, Any, Any] | Queue | Schedule
)


class Bindings:
    def __init__(self, code: Iterable[Binding]) -> None:
        self.activities: dict[str, Activity[Any, Any]] = {}
        self.orchestrators: dict[tuple[str, str], Orchestrator[Any, Any]] = {}
        self.operations: dict[tuple[str, str], Operation[Any, Any, Any]] = {}
        self.entities: dict[str, Entity[Any]] = {}
        self._queues: list[Queue] = []
        self._schedules: list[Schedule] = []
        for binding in code:
            self._add(binding)

    def _add(self, binding: Binding) -> None:
        match binding:
            case Activity():
                _put(self.activities, binding.name, binding)
            case Orchestrator():
                _put(self.orchestrators, (binding.name, binding.version), binding)
            case Operation():
                _put(self.operations, (binding.entity.name, binding.name), binding)
                self.entities[binding.entity.name] = binding.entity
            case Entity():
                if not binding._operations:
                    raise TypeError(f"the entity {binding.name} has no operations")
                for operation in binding._operations:
                    self._add(operation)
            case Queue():
                self._queues.append(binding)
            case Schedule():
                self._schedules.append(binding)
            case _:
                raise TypeError(
                    f"a worker runs activities, orchestrators, entities, queues and schedules, not {binding!r}"
                )

    def describe(self) -> Header:
        entities: dict[str, list[str]] = {}
        for entity, operation in self.operations:
            entities.setdefault(entity, []).append(operation)
        return {
            "orchestrators": [orchestrator._binding() for orchestrator in self.orchestrators.values()],
            "activities": [activity._binding() for activity in self.activities.values()],
            "entities": [{"name": name, "operations": operations} for name, operations in entities.items()],
            "queues": [wire(vars(queue)) for queue in self._queues],
            "schedules": [schedule._binding for schedule in self._schedules],
            "messages": describe_messages(),
        }

    def program(self) -> str:
        """Names the build by a hash of the loaded modules, without the libraries that have no bound function."""
        bound: list[Any] = [*self.activities.values(), *self.orchestrators.values(), *self.operations.values()]
        own = {str(getattr(inspect.unwrap(b._function), "__module__", "")).partition(".")[0] for b in bound}
        standard, digest = sysconfig.get_path("stdlib"), hashlib.sha256()
        for name, module in sorted(sys.modules.copy().items()):
            file = vars(module).get("__file__") if inspect.ismodule(module) else None
            if file and (name.partition(".")[0] in own or not (file.startswith(standard) or "-packages" in file)):
                try:
                    with open(file, "rb") as source:
                        digest.update(name.encode() + hashlib.file_digest(source, "sha256").digest())
                except OSError:
                    return ""  # as in a zip file; the host then takes this process for a release of its own
        return digest.hexdigest()


def last_of_each(code: Iterable[Binding]) -> list[Binding]:
    """Lets a later activity, orchestrator or operation replace an earlier one of its name."""
    last: dict[object, Binding] = {}
    for binding in code:
        parts: list[Binding] = [*binding._operations] if isinstance(binding, Entity) else []
        for each in parts or [binding]:
            match each:
                case Activity():
                    last[Activity, each.name] = each
                case Orchestrator():
                    last[Orchestrator, each.name, each.version] = each
                case Operation():
                    last[Operation, each.entity.name, each.name] = each
                case _:
                    last[id(each)] = each
    return list(last.values())


def _put(table: dict[Any, Any], key: object, binding: Any) -> None:
    if binding._function is None:
        raise TypeError(f"{binding.name} has no function; give the worker the result of its method bind")
    if table.setdefault(key, binding) is not binding:
        raise TypeError(f"{binding.name} is bound twice")

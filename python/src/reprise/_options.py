"""The options of steps and starts. They go to the host as they are, and the host validates their values."""

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, TypeAlias, TypedDict

Duration: TypeAlias = timedelta | str
"""A timedelta, or a text such as "30s" or "3d"."""

_EPOCH, _MILLISECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(milliseconds=1)


@dataclass(frozen=True)
class Retry:
    """Says how often a step is tried, also after an error with a code. `not_on` has errors, or their codes."""

    attempts: int | None = None
    first: Duration | None = None
    _: KW_ONLY
    forever: bool | None = None
    backoff: float | None = None
    max_interval: Duration | None = None
    total: Duration | None = None
    jitter: float | None = None
    not_on: Sequence[type[Exception] | str] | None = None


@dataclass(frozen=True)
class Rate:
    count: int
    per: Duration


@dataclass(frozen=True)
class Limiter:
    """Keeps the attempts of all workers within a provider's rates."""

    name: str
    _: KW_ONLY
    calls: Rate | None = None
    units: Rate | None = None
    burst: int | None = None


@dataclass(frozen=True, kw_only=True)
class Limits:
    """Limits the attempts of one activity, on each worker or in the whole cluster."""

    at_once: int | None = None
    at_once_per_cluster: int | None = None
    rate: Rate | None = None
    rate_per_cluster: Rate | None = None


@dataclass(frozen=True)
class Queue:
    """Limits how many runs are open at a time."""

    name: str
    _: KW_ONLY
    per_key: int | None = None
    in_all: int | None = None
    max_waiting: int | None = None
    when_full: Literal["refuse", "cancelOldest"] | None = None
    free_while_waiting: bool | None = None


@dataclass(frozen=True)
class Place:
    """What follows from the input of a run: its key and its priority in the queue, and its tags."""

    key: str = ""
    priority: int = 0
    tags: dict[str, str] = field(default_factory=dict)


class ActivityOptions(TypedDict, total=False):
    retry: Retry
    timeout: Duration
    heartbeat_timeout: Duration
    schedule_to_start: Duration
    schedule_to_close: Duration
    at_most_once: bool
    no_effect: bool
    local: bool
    limiter: Limiter
    limiter_key: str
    cost: int
    priority: int
    fairness_key: str
    labels: Mapping[str, str]


class _RunOptions(TypedDict, total=False):
    id: str
    timeout: Duration
    tags: Mapping[str, str]
    queue: Queue
    queue_key: str
    priority: int
    replace_completed: bool


class ChildOptions(_RunOptions, total=False):
    retry: Retry


class StepOptions(ActivityOptions, ChildOptions):
    """For a step that may be an activity or a child."""


class StartOptions(_RunOptions, total=False):
    once: bool
    at: datetime
    message_id: str


class Settings(TypedDict, total=False):
    """How to reach the cluster. What is left out comes from the environment, as for the command."""

    addresses: Sequence[str]
    task_hub: str
    token: str
    token_file: str
    tls_cert: str
    tls_key: str
    tls_ca: str
    payload_key: str
    payload_key_file: str


_DURATIONS = {"timeout", "heartbeat_timeout", "schedule_to_start", "schedule_to_close"}
_DURATIONS |= {"first", "max_interval", "total", "per", "every", "stop_grace", "grace"}


def check_names(options: Mapping[str, Any], known: type) -> None:
    """Refuses an unknown option here, because the host would list the names as it spells them."""
    if options and (unknown := options.keys() - (names := known.__annotations__)):
        raise TypeError(f"there is no option {min(unknown)!r}; use one of {', '.join(names)}")


def wire(options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns options with the names and the values that the host reads."""
    return {
        _camel(name): duration(value) if name in _DURATIONS else _plain(value)
        for name, value in options.items()
        if value is not None
    }


def duration(value: Duration) -> int | str:
    if isinstance(value, timedelta):
        return -(-value // _MILLISECOND)
    if isinstance(value, str):
        return value
    raise TypeError(f'a duration is a timedelta or a text such as "30s", not {value!r}')


def milliseconds(time: datetime) -> int:
    if time.utcoffset() is None:
        raise TypeError(f"the time {time} has no time zone")
    return (time - _EPOCH) // _MILLISECOND


def time_of(unix_milliseconds: int) -> datetime:
    return _EPOCH + unix_milliseconds * _MILLISECOND


def _camel(name: str) -> str:
    first, *rest = name.split("_")
    return first + "".join(word.capitalize() for word in rest)


def _plain(value: Any) -> Any:
    if isinstance(value, type):
        return value.code  # type: ignore[attr-defined]
    if dataclasses.is_dataclass(value):
        return wire(vars(value))
    if isinstance(value, datetime):
        return milliseconds(value)
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    return dict(value) if isinstance(value, Mapping) else value

"""Durable orchestrations, activities and entities. The README is the reference."""

from ._attempts import Attempt, attempt
from ._bindings import Binding
from ._blocks import Saga, Scope
from ._client import Client, SyncClient
from ._entities import Entity, EntityContext, EntityRef, Operation
from ._errors import (
    BatchError,
    CallError,
    Canceled,
    CompensationError,
    Ended,
    Error,
    HoldAll,
    HostError,
    InstanceExists,
    NoBlob,
    NonRetryable,
    NotBegun,
    OutcomeUnknown,
    PayloadError,
    Pending,
    QueueFull,
    RetryAfter,
    StreamFull,
    Terminated,
    Timeout,
)
from ._fields import Named, Unfit, ignore
from ._futures import Future, Wait
from ._messages import Asked, Event, Item, Query, Retraction, Stream, Update
from ._options import Duration, Limiter, Limits, Place, Queue, Rate, Retry
from ._orchestration import BatchReport, Orchestration
from ._shapes import Blob
from ._steps import Activity, Handle, Orchestrator, Page, Schedule, Undo, activity, orchestrator
from ._version import VERSION
from ._worker import Worker

__all__ = [
    "VERSION",
    "Activity",
    "Asked",
    "Attempt",
    "BatchError",
    "BatchReport",
    "Binding",
    "Blob",
    "CallError",
    "Canceled",
    "Client",
    "CompensationError",
    "Duration",
    "Ended",
    "Entity",
    "EntityContext",
    "EntityRef",
    "Error",
    "Event",
    "Future",
    "Handle",
    "HoldAll",
    "HostError",
    "InstanceExists",
    "Item",
    "Limiter",
    "Limits",
    "Named",
    "NoBlob",
    "NonRetryable",
    "NotBegun",
    "Operation",
    "Orchestration",
    "Orchestrator",
    "OutcomeUnknown",
    "Page",
    "PayloadError",
    "Pending",
    "Place",
    "Query",
    "Queue",
    "QueueFull",
    "Rate",
    "Retraction",
    "Retry",
    "RetryAfter",
    "Saga",
    "Schedule",
    "Scope",
    "Stream",
    "StreamFull",
    "SyncClient",
    "Terminated",
    "Timeout",
    "Undo",
    "Unfit",
    "Update",
    "Wait",
    "Worker",
    "activity",
    "attempt",
    "ignore",
    "orchestrator",
]

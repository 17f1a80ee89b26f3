"""Errors, and their form on the way to and from the host."""

import functools
import traceback
from collections.abc import Iterator
from typing import Any, ClassVar, TypeAlias, cast

from ._fields import RESULT, Unfit
from ._options import Duration, duration
from ._shapes import to_json
from ._values import Record

Failure: TypeAlias = dict[str, Any]

# An exception of the code that has left a block has the block's error in this attribute, for the host's rules.
STANDS_FOR = "__reprise_error__"

_by_code: dict[str, dict[str, type["Error"]]] = {}


class Error(Exception):
    """An error that crosses steps, processes and languages. One with a code is an answer, and not trouble.

        class Declined(reprise.Error, code="declined"): ...

    The annotated attributes of a subclass, such as the fields of a dataclass, are stored with it. An error from a step
    is an instance of each class whose code it has, so it can be both Declined and OutcomeUnknown.
    """

    code: ClassVar[str] = ""
    _failure: Failure | None = None  # as the host has sent it
    _run: int = 0  # the run or the attempt in which its "ref" is valid

    def __init_subclass__(cls, code: str = "") -> None:
        super().__init_subclass__()
        if code:
            cls.code = code
        if own := vars(cls).get("code"):
            _by_code.setdefault(own, {})[f"{cls.__module__}.{cls.__qualname__}"] = cls

    @property
    def codes(self) -> list[str]:
        """All codes of the error, also those for which this program has no class."""
        return list(self._failure.get("codes", ())) if self._failure else [self.code] if self.code else []

    def __str__(self) -> str:
        if self._failure:
            return str(self._failure.get("message", ""))
        if hasattr(self, "__dataclass_fields__"):
            return self.code
        return super().__str__() or self.code


class Canceled(Error, code="reprise.canceled"):
    """The run, the scope, the step or the attempt was canceled."""


class Timeout(Error, TimeoutError, code="reprise.timeout"):
    """A time limit has passed."""


class Terminated(Error, code="reprise.terminated"):
    """The run was terminated."""


class OutcomeUnknown(Error, code="reprise.outcome_unknown"):
    """The step has failed, but one of its attempts may have had an effect."""


class NotBegun(Error, code="reprise.not_begun"):
    """The step certainly never began."""


class CompensationError(Error, code="reprise.compensation"):
    """A saga could not undo one of its steps."""


class BatchError(Error, code="reprise.batch"):
    """Too many items of a batch have failed, or its listing has."""

    done: int = 0
    failed: int = 0
    stopped: bool = False
    cause: str = ""


class PayloadError(Error, code="reprise.payload"):
    """The receiver could not read a value."""


class InstanceExists(Error, code="reprise.instance_exists"):
    """Another run has the ID of the child."""


class QueueFull(Error, code="reprise.queue_full"):
    """The queue has refused the run."""


class StreamFull(Error, code="reprise.stream_full"):
    """The stream has reached its limit."""


class NoBlob(Error, code="reprise.no_blob"):
    """The task hub has no such blob."""


class Pending(Error, code="reprise.pending"):
    """An activity raises this to leave its result to the program that has got its token."""


class Ended(Error):
    """The run that a client waited for did not complete. The error also has the classes of the run's error."""

    @property
    def status(self) -> str:
        """Is "Failed", "Canceled" or "Terminated"."""
        return str((self._failure or {}).get("status", ""))


class NonRetryable(Error):
    """Ends an activity without a further attempt. Raise it from another error to keep that one's code."""


class RetryAfter(Error):
    """Delays the next attempt of an activity."""

    _mark = "retryAfter"

    def __init__(self, wait: Duration, message: str = "try again later") -> None:
        super().__init__(message)
        self._marks = {self._mark: duration(wait)}


class HoldAll(RetryAfter):
    """Is like RetryAfter, but all who share the activity's limiter wait."""

    _mark = "holdAll"


class CallError(Exception):
    """A call of a client has failed. `code` is one such as "not-found". In an activity, that is trouble."""

    _ref = _run = 0

    def __init__(self, message: str, code: str = "") -> None:
        super().__init__(message)
        self.code = code


class HostError(Exception):
    """The host cannot be started, has refused the program, or has ended."""


def error_of(failure: Failure, run: int = 0) -> Error:
    """Returns the error for a failure from the host. Raises Unfit if its data does not fit the class of its code."""
    code = failure.get("code", "")
    classes: list[type[Error]] = []
    fields: dict[str, Any] = {}
    for each in dict.fromkeys([code, *failure.get("codes", ())]):
        for cls in _by_code.get(each, {}).values():
            record = _record(cast(type, cls))
            try:
                data = failure.get("data") if each == code and record.fields else None
                fields = record.read(data or {}, RESULT) | fields
            except Unfit as e:
                if each == code:
                    raise Unfit(f"the data of the error {code!r} does not fit {cls.__name__}: {e}") from None
            if each == code or not record.fields or each.startswith("reprise."):  # only the first code comes with data
                classes.append(cls)
    if status := failure.get("status"):
        own = {"Canceled": Canceled, "Terminated": Terminated}.get(status)
        classes += [own, Ended] if own and own not in classes else [Ended]
    joined = _joined(tuple(classes))
    error = cast(Any, OSError if issubclass(joined, OSError) else Exception).__new__(joined)
    error.args = (failure.get("message", ""),)
    vars(error).update(fields, _failure=failure, _run=run, code=code)
    if stack := failure.get("stack"):
        error.add_note(stack)
    return cast(Error, error)


def call_error_of(failure: Failure, attempt: int) -> Exception:
    """Returns the error for a failed request. The user's code has made it, or else the call has failed."""
    code = failure.get("code", "")
    if failure.get("status") or code not in failure.get("codes", [code])[-1:]:  # the last one is that of the call
        return error_of(failure, attempt)
    error = CallError(failure.get("message", ""), code)
    error._ref, error._run = failure.get("ref", 0), attempt
    return error


@functools.cache
def _record(cls: type) -> Record:
    return Record(cls).declare({})


@functools.cache
def _joined(classes: tuple[type[Error], ...]) -> type[Error]:
    bases = tuple(c for c in classes if not any(other is not c and issubclass(other, c) for other in classes))
    if len(bases) <= 1:
        return bases[0] if bases else Error
    return type("+".join(c.__name__ for c in bases), bases, {"__module__": "reprise"})


def _chain(error: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__


def is_answer(error: BaseException) -> bool:
    """Reports whether an error fails a block or an operation. Any other one is a bug."""
    if isinstance(error, BaseExceptionGroup):
        return all(is_answer(e) for e in error.exceptions)
    return any(isinstance(e, Error) and (e._failure is not None or bool(e.code)) for e in _chain(error))


_MISTAKES = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    ImportError,
    LookupError,
    NameError,
    RuntimeError,
    TypeError,
    Unfit,
)


def mistake_in(error: BaseException) -> BaseException | None:
    """Returns the error's first cause if that is a programming error."""
    *_, cause = _chain(error)
    return cause if isinstance(cause, _MISTAKES) and not isinstance(cause, Error) else None


def failure_of(error: BaseException, run: int = 0) -> Failure:
    """Returns what the host learns of an error. Raises Unfit if its data cannot be stored."""
    while isinstance(error, BaseExceptionGroup) and is_answer(error) and STANDS_FOR not in vars(error):
        # The first error of a TaskGroup is the reason. It has canceled the other tasks.
        error = error.exceptions[0]
    failure: Failure = {}
    for link in reversed(list(_chain(error))):
        outer = _link(known if (known := vars(link).get(STANDS_FOR)) and known._run == run else link, run)
        failure = outer | {"cause": failure} if failure and "ref" not in outer else outer
    if not is_answer(error):
        failure["stack"] = stack_of(error)
    return failure


def _link(error: BaseException, run: int) -> Failure:
    if isinstance(error, CallError) and run and error._run == run:
        return {"message": describe(error), "ref": error._ref}
    if not isinstance(error, Error):
        return {"message": describe(error)}
    if error._failure is not None:
        keys = ("message", "code", "data", "ref") if run and error._run == run else ("message", "code", "data")
        return {key: error._failure[key] for key in keys if key in error._failure}
    failure: Failure = {"message": printable(str(error) or str(error.__cause__ or type(error).__name__))}
    if error.code:
        failure["code"] = error.code
        if (record := _record(cast(type, type(error)))).fields:
            fields = {f.name: getattr(error, f.name) for f in record.fields if hasattr(error, f.name)}
            try:
                failure["data"] = record.write(fields)
                to_json(failure["data"])
            except Unfit as e:
                raise Unfit(f"the error {error.code!r} ({describe(error)}) cannot be stored: {e}") from None
    if isinstance(error, NonRetryable):
        failure["nonRetryable"] = True
    return failure | error._marks if isinstance(error, RetryAfter) else failure


def describe(error: BaseException) -> str:
    while isinstance(error, BaseExceptionGroup):
        error = next((e for e in error.exceptions if not is_answer(e)), error.exceptions[0])
    try:
        text = str(error)
    except Exception as e:
        text = f"its __str__ has raised {type(e).__name__}"
    return printable(f"{type(error).__name__}: {text}" if text else type(error).__name__)


def stack_of(error: BaseException) -> str:
    return printable("".join(traceback.format_exception(error)))


def printable(text: str) -> str:
    return text.encode(errors="replace").decode()

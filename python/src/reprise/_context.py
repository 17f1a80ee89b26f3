"""Gives each run, operation and attempt the context variables that the program has set before its worker began."""

import contextvars
import decimal


def own_copy(context: contextvars.Context) -> contextvars.Context:
    """Also copies the context of `decimal`, which code changes in place. Any thread may call it."""
    copy = context.copy()
    copy.run(_copy_decimal)
    return copy


def _copy_decimal() -> None:
    own = decimal.getcontext().copy()
    own.clear_flags()  # they tell what this process has computed, so a replay would see others
    decimal.setcontext(own)

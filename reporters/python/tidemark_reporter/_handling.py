"""What an application tells its consumer about records."""

from collections.abc import Iterable
from contextlib import AbstractContextManager
from functools import partial
from typing import Generic, TypeVar

from ._beacon import describe
from ._progress import Progress
from ._tracker import Place, Tracker

Record = TypeVar("Record")


class _Attempt:
    """It is a class because contextlib.contextmanager writes to an exception, which fails for a frozen one."""

    def __init__(self, tracker: Tracker, places: list[Place]) -> None:
        self._tracker = tracker
        self._places = places

    def __enter__(self) -> None:
        self._tracker.apply(self._places, Progress.begin)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error is None:
            self._tracker.apply(self._places, Progress.end)
        else:
            self._tracker.apply(self._places, partial(Progress.fail, error=describe(error)))


class Handling(Generic[Record]):
    """Each record that the consumer returns is unfinished until one of these methods says otherwise.

    Any thread or task may call them. They do no I/O.
    """

    _tracker: Tracker

    def _places(self, records: Iterable[Record]) -> list[Place]:
        raise NotImplementedError

    def handling(self, *records: Record) -> "AbstractContextManager[None, None]":
        """One attempt at records that succeed or fail together.

        They are done if the block ends without an exception. An exception is noted, and is raised on.
        """
        return _Attempt(self._tracker, self._places(records))

    def done(self, record: Record) -> None:
        """The record needs no handler, or was finished elsewhere."""
        self._tracker.apply(self._places([record]), Progress.done)

    def set_aside(self, record: Record) -> None:
        """The record is kept for later, as in a topic for dead letters."""
        self._tracker.apply(self._places([record]), Progress.set_aside)

    def give_up(self, record: Record, error: BaseException | str) -> None:
        """The record is not done, is kept nowhere, and will not be tried again."""
        self._tracker.apply(self._places([record]), partial(Progress.give_up, error=describe(error)))

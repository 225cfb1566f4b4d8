"""What an application tells its consumer about records."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Generic, TypeVar

from ._beacon import describe
from ._progress import Progress
from ._tracker import Place, Tracker

Record = TypeVar("Record")


class Handling(Generic[Record]):
    """Each record that the consumer returns is unfinished until one of these methods says otherwise.

    Any thread or task may call them. They do no I/O.
    """

    _tracker: Tracker

    def _places(self, records: Iterable[Record]) -> list[Place]:
        raise NotImplementedError

    @contextmanager
    def handling(self, *records: Record) -> Iterator[None]:
        """One attempt at records that succeed or fail together.

        They are done if the block ends without an exception. An exception is noted, and is raised on.
        """
        places = self._places(records)
        self._tracker.apply(places, Progress.begin)
        try:
            yield
        except BaseException as error:
            self._tracker.apply(places, partial(Progress.fail, error=describe(error)))
            raise
        self._tracker.apply(places, Progress.end)

    def done(self, record: Record) -> None:
        """The record needs no handler, or was finished elsewhere."""
        self._tracker.apply(self._places([record]), Progress.done)

    def set_aside(self, record: Record) -> None:
        """The record is kept for later, as in a topic for dead letters."""
        self._tracker.apply(self._places([record]), Progress.set_aside)

    def give_up(self, record: Record, error: BaseException | str) -> None:
        """The record is not done, is kept nowhere, and will not be tried again."""
        self._tracker.apply(self._places([record]), partial(Progress.give_up, error=describe(error)))

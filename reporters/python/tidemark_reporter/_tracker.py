"""The progress of one consumer in all its partitions. Any thread may call it."""

import threading
import time
from collections.abc import Callable, Iterable, Mapping

from ._progress import Progress, Report

_MAX_RECORDS = 100_000
_MIN_RECORDS_OF_PARTITION = 1_000

Partition = tuple[str, int]
Place = tuple[Partition, int]
# Something that happens to one record. It gets the offset and the time.
Step = Callable[[Progress, int, int], None]


def _monotonic_ms() -> int:
    return time.monotonic_ns() // 1_000_000


class Tracker:
    def __init__(self, clock_ms: Callable[[], int] = _monotonic_ms) -> None:
        self.now_ms = clock_ms
        # A handler of a signal may close the consumer while its thread has the lock.
        self._lock = threading.RLock()
        self._partitions: dict[Partition, Progress] = {}
        self._owned: set[Partition] = set()
        self._member_id = ""
        self._trusted_until_ms: int | None = None

    def own(self, assignment: Iterable[Partition], member_id: str) -> None:
        """The consumer has exactly these partitions now."""
        with self._lock:
            self._member_id = member_id
            self._set_owned(set(assignment))

    def gain(self, partitions: Iterable[Partition], member_id: str) -> None:
        with self._lock:
            self.own(self._owned.union(partitions), member_id)

    def lose(self, partitions: Iterable[Partition]) -> None:
        with self._lock:
            self._set_owned(self._owned.difference(partitions))

    def _set_owned(self, owned: set[Partition]) -> None:
        for lost in self._owned - owned:
            self._partitions[lost].revoke(self.now_ms())
        limit = max(_MIN_RECORDS_OF_PARTITION, _MAX_RECORDS // max(1, len(owned)))
        for partition in owned:
            if partition not in self._partitions:
                self._partitions[partition] = Progress(limit)
            self._partitions[partition].limit = limit
        self._owned = owned

    def trust_for(self, duration_ms: int | None) -> None:
        """After this time the consumer may have lost its partitions without knowing. None is for ever."""
        self._trusted_until_ms = None if duration_ms is None else self.now_ms() + duration_ms

    def receive(self, places: Iterable[Place]) -> None:
        """Whoever gets a record has its partition."""
        with self._lock:
            now_ms = self.now_ms()
            for partition, offset in places:
                if partition not in self._owned:
                    self._set_owned(self._owned | {partition})
                self._partitions[partition].receive(offset, now_ms)

    def apply(self, places: Iterable[Place], step: Step) -> None:
        with self._lock:
            now_ms = self.now_ms()
            for partition, offset in places:
                if partition in self._partitions:
                    step(self._partitions[partition], offset, now_ms)

    def reportable(self) -> set[Partition]:
        """Returns the partitions to report on, and forgets those that are gone and have nothing more to tell."""
        with self._lock:
            now_ms = self.now_ms()
            for partition in self._partitions.keys() - self._owned:
                self._partitions[partition].revoke(now_ms)  # a handler may have failed since
                if not self._partitions[partition].has_news(now_ms):
                    del self._partitions[partition]
            until_ms = self._trusted_until_ms
            may_have_left = self._member_id != "" and until_ms is not None and now_ms > until_ms
            return set() if may_have_left else set(self._owned)

    def reports(self, commits: Mapping[Partition, int], skew_ms: int) -> dict[Partition, Report]:
        reports = {}
        with self._lock:
            for partition in self.reportable() & commits.keys():
                progress = self._partitions[partition]
                report = progress.report(commits[partition], self._member_id, self.now_ms(), skew_ms)
                if report is not None:
                    reports[partition] = report
        return reports

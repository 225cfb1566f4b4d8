"""The thread that commits the reports of one consumer under the companion of its group."""

import logging
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Protocol

from ._beacon import companion_of, describe
from ._progress import Report
from ._tracker import Partition, Tracker

TIMEOUT_S = 15
_INTERVAL_S = 5
_MAX_PAUSE_S = 60

log = logging.getLogger("tidemark_reporter")


class Connection(Protocol):
    """Clients of the writer's own. Only its thread calls them."""

    def read_commits(self, partitions: set[Partition]) -> dict[Partition, int]:
        """Returns what the application's group has committed, and 0 for nothing."""

    def write(self, reports: Mapping[Partition, Report]) -> None: ...

    def close(self) -> None: ...


class Writer:
    def __init__(self, tracker: Tracker, group: str, connect: Callable[[], Connection]) -> None:
        self._tracker = tracker
        self._group = group
        self._connect = connect
        self._connection: Connection | None = None
        self._started = threading.Lock()
        self._stopped = threading.Event()
        self._skew_ms = 0

    def start(self) -> None:
        """Only the first call has an effect."""
        if not self._started.acquire(blocking=False):
            return
        try:
            threading.Thread(target=self._run, name=f"tidemark-reporter-{self._group}", daemon=True).start()
        except RuntimeError as error:
            log.warning("The group %s will not report its progress: %s", self._group, error)

    def stop(self) -> None:
        """Returns at once, also while a broker does not answer."""
        self._tracker.own((), "")
        self._stopped.set()

    def _run(self) -> None:
        pause_s = _INTERVAL_S
        while not self._stopped.wait(pause_s):
            try:
                self._write()
                pause_s = _INTERVAL_S
            except Exception as error:
                if pause_s == _INTERVAL_S:
                    self._warn(error)
                self._disconnect()  # or the clients would try a refused login all the time
                pause_s = min(2 * pause_s, _MAX_PAUSE_S)
        self._disconnect()

    def _write(self) -> None:
        partitions = self._tracker.reportable()
        if not partitions:
            self._disconnect()
            return
        if self._connection is None:
            self._connection = self._connect()
        commits = self._connection.read_commits(partitions)
        skew_ms = time.time_ns() // 1_000_000 - self._tracker.now_ms()
        if abs(skew_ms - self._skew_ms) > 1_000:  # so that the time of an event is the same in each report
            self._skew_ms = skew_ms
        reports = self._tracker.reports(commits, self._skew_ms)
        if reports:
            self._connection.write(reports)

    def _warn(self, error: Exception) -> None:
        log.warning(
            "Cannot report the progress of the group %s, and will keep trying: %s. The consumer is not affected. "
            "With ACLs, its user needs Read on the group %s",
            self._group,
            describe(error),
            companion_of(self._group),
        )

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            with suppress(Exception):
                connection.close()

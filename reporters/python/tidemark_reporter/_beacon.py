"""The spelling of a report, as docs/formats/beacon.md gives it."""

import zlib
from datetime import datetime, timedelta, timezone

_MAX_ERROR_LENGTH = 96
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def companion_of(group: str) -> str:
    return group + ".tidemark-reports"


def member_hash(member_id: str) -> int:
    return max(1, zlib.crc32(member_id.encode())) if member_id else 0


def time_text(epoch_ms: int) -> str:
    moment = _EPOCH + timedelta(milliseconds=epoch_ms)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def clip(error: str) -> str:
    """Returns the start of an error, in printable ASCII."""
    return "".join(c if " " <= c <= "~" else "?" for c in error[:_MAX_ERROR_LENGTH])


def quote(clipped: str) -> str:
    return '"' + clipped.replace("\\", "\\\\").replace('"', '\\"') + '"'


def describe(error: BaseException | str) -> str:
    if isinstance(error, str):
        return error
    try:
        message = str(error)
    except Exception:  # the application must get its own exception, and not this one
        message = ""
    return f"{type(error).__name__}: {message}" if message else type(error).__name__

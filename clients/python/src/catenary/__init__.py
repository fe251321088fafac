"""Appends to Catenary's streams over HTTP, and reads them without trusting a node.

`connect` returns the blocking interface, and `catenary.aio.connect` the one for asyncio.
"""

from .blocking import Log, Stream, connect
from .calls import TOMBSTONE, Appended, UnverifiedRecord, UnverifiedSelection
from .errors import (
    CatenaryError,
    ConditionError,
    GoneError,
    IdConflictError,
    RefusedError,
    UnavailableError,
    VerificationError,
)
from .keys import Key
from .verify import InvalidProof, Record, Recovery

__all__ = [
    "TOMBSTONE",
    "Appended",
    "CatenaryError",
    "ConditionError",
    "GoneError",
    "IdConflictError",
    "InvalidProof",
    "Key",
    "Log",
    "Record",
    "Recovery",
    "RefusedError",
    "Stream",
    "UnavailableError",
    "UnverifiedRecord",
    "UnverifiedSelection",
    "VerificationError",
    "connect",
]

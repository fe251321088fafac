"""The errors of calls and reads."""

import json

# A node can send any text, and an error ends up in logs.
DETAIL_LENGTH_MAX = 1_000


class CatenaryError(Exception):
    """The base of all errors of a call or a read."""


class UnavailableError(CatenaryError):
    """No node has answered in time, or no second node has confirmed a claim. An append may have been written."""


class VerificationError(CatenaryError):
    """The nodes' proofs are invalid, don't continue the kept token, or rest on a recovery that isn't accepted."""


class RefusedError(CatenaryError):
    """The nodes have refused the request. `title` names the reason, such as `TrimmedError`."""

    def __init__(self, status: int, title: str, detail: str) -> None:
        super().__init__(status, title, detail)
        self.status, self.title, self.detail = status, title, detail

    def __str__(self) -> str:
        return f"{self.title or 'The request was refused'} (status {self.status}): {self.detail}"


class GoneError(RefusedError):
    """Records that the read needs were trimmed, compacted, or lost by a recovery."""


class ConditionError(RefusedError):
    """The stream no longer ends at `if_offset`, so nothing was written."""


class IdConflictError(RefusedError):
    """Another record was written with this id."""


def refusal_of(status: int, body: bytes) -> RefusedError:
    """Decodes a response of the type `application/problem+json`, or any other error page."""
    try:
        problem = json.loads(body)
        title, detail = str(problem.get("title", "")), str(problem["detail"])
    except ValueError, LookupError, AttributeError, RecursionError:
        title, detail = "", body.decode(errors="replace") or "the response has no reason. Check the name and the login"
    kind = {410: GoneError, 412: ConditionError, 422: IdConflictError}.get(status, RefusedError)
    return kind(status, _printable(title), _printable(detail))


def is_temporary(status: int) -> bool:
    """Returns whether a request may succeed later or elsewhere. A proxy reports a dead node with 502 or 504."""
    return status in (408, 429) or status >= 500


def _printable(text: str) -> str:
    return "".join(letter if letter.isprintable() else " " for letter in text[:DETAIL_LENGTH_MAX])

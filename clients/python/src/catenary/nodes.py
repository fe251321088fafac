"""Chooses the node for each request. It does no I/O, and gets the time from its caller."""

import math
from collections.abc import Collection, Iterable
from urllib.parse import urlsplit

# A node that has failed is avoided for a time that doubles with each failure.
AVOID_SECONDS_MIN = 0.1
AVOID_SECONDS_MAX = 60.0
# the longest wait before a request, if only avoided nodes are left
PAUSE_SECONDS_MAX = 1.0


class Nodes:
    """The nodes take turns, so that a slow or silent node can only delay a reader."""

    def __init__(self, urls: Iterable[str]) -> None:
        self.urls = tuple(dict.fromkeys(map(_checked, urls)))
        if not self.urls:
            raise ValueError("The list of URLs is empty. Pass the URL of at least one node's HTTP API")
        self._turns = list(self.urls)
        self._avoided: dict[str, tuple[float, float]] = {}  # until when, and for how long

    def choose(self, now: float, excluded: Collection[str] = ()) -> tuple[str, float]:
        """Returns the next node, and the seconds to wait before the request."""

        def wait(url: str) -> float:
            return max(0.0, self._avoided.get(url, (-math.inf, 0))[0] - now)

        url = min((url for url in self._turns if url not in excluded), key=wait)
        self._turns.remove(url)
        self._turns.append(url)
        return url, min(wait(url), PAUSE_SECONDS_MAX)

    def avoid(self, url: str, now: float) -> None:
        seconds = min(max(2 * self._avoided.get(url, (0, 0))[1], AVOID_SECONDS_MIN), AVOID_SECONDS_MAX)
        self._avoided[url] = (now + seconds, seconds)

    def has_served(self, url: str) -> None:
        self._avoided.pop(url, None)


def _checked(url: str) -> str:
    parts = urlsplit(url)
    if "@" in parts.netloc:
        raise ValueError("A URL contains a login, which errors would show. Pass it as user and password instead")
    if parts.scheme not in ("http", "https") or not parts.hostname or parts.query or parts.fragment:
        raise ValueError(f"'{url}' is not the URL of a node's HTTP API. Pass one like https://log.example:4437")
    return url.rstrip("/")

"""Requests to the HTTP API of an agent that may fail at any moment."""

import contextlib
import http.client
import json
from typing import Any, ClassVar

from agents import PORT, APIError

# A request that raised one of these may still have been carried out.
FAILURES: tuple[type[Exception], ...] = (OSError, APIError)


class Refusal(APIError):
    """The agent answered with a status of 4xx, and changed nothing."""


class API:
    """The API at one address. `timeout` is in seconds."""

    # The cluster's management token. Empty for Nomad, which is open.
    token: ClassVar[str] = ""

    def __init__(self, address: str, timeout: float = 3) -> None:
        self.address: str = address
        self.timeout: float = timeout

    def send(self, method: str, path: str, body: bytes | None = None) -> bytes:
        """Returns the body of the answer. `path` is what follows /v1/."""
        try:
            with contextlib.closing(http.client.HTTPConnection(self.address, PORT, self.timeout)) as connection:
                connection.request(method, f"/v1/{path}", body, {"X-Nomad-Token": self.token} if self.token else {})
                response = connection.getresponse()
                answer = response.read()
        except http.client.HTTPException as error:
            raise APIError(f"{method} {path}: {error!r}") from error

        if response.status >= 400:
            kind = Refusal if response.status < 500 else APIError
            raise kind(f"{method} {path}: {response.status} {answer[:500].decode(errors='replace')}")
        return answer

    def get(self, path: str) -> Any:
        return json.loads(self.send("GET", path) or "null")

    def put(self, path: str, body: object = None) -> Any:
        return json.loads(self.send("PUT", path, json.dumps(body or {}).encode()) or "null")

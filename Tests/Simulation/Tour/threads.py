"""Threads whose exceptions end the round."""

import queue
import threading
from collections.abc import Callable

_failures: queue.SimpleQueue[Exception] = queue.SimpleQueue()


def spawn(work: Callable[..., object], *arguments: object) -> threading.Thread:
    """Starts a thread that does not keep the process alive."""

    def run() -> None:
        try:
            work(*arguments)
        except Exception as error:
            _failures.put(error)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


def supervise(seconds: float) -> None:
    """Waits, and raises the exception of any thread that has failed."""
    try:
        failure = _failures.get(timeout=seconds)
    except queue.Empty:
        return
    raise failure

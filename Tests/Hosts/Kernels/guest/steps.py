"""Runs steps, each to its end, and prints their results and times."""
import re
import subprocess
import threading
import time
import traceback

# No step waits longer for one thing. An emulated processor on a busy host is a hundred times slower than a real one.
PATIENCE = 1200

failed = []
noted = set()
current = threading.local()
printing = threading.Lock()


class Failure(Exception):
    """What a step found wrong."""


def expect(what, found, wanted):
    if found != wanted:
        raise Failure(f"{what} is {found!r}, not {wanted!r}")


def require(condition, otherwise):
    if not condition:
        raise Failure(otherwise)


def note(text):
    """Prints `text` below the step's result, unless a step has said it already."""
    gist = re.sub(r"fd \d+", "", text)
    if gist not in noted:
        noted.add(gist)
        current.notes.append(text)


def shell(script, check=True):
    result = subprocess.run(["sh", "-ec", script], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, timeout=PATIENCE)
    require(result.returncode == 0 or not check, f"`{script}` ended with {result.returncode}:\n{result.stdout}")
    return result.stdout.strip()


def eventually(attempt, seconds=PATIENCE):
    """The result of `attempt`, once it does not fail. For what has no blocking query."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return attempt()
        except (Failure, OSError):
            if time.monotonic() > deadline:
                raise
        time.sleep(1)  # The loop waits for the condition; the pause leaves the guest's one CPU to the product.


def step(function, *arguments):
    """Runs one step, and returns whether it passed."""
    name = " ".join([function.__name__.replace("_", " "), *arguments])
    current.notes = []
    start, passed = time.monotonic(), True
    try:
        function(*arguments)
    except Exception as error:
        passed = False
        failed.append(name)
        current.notes.append(str(error) if isinstance(error, Failure) else traceback.format_exc())
    lines = [f"{'passed' if passed else 'FAILED'} {time.monotonic() - start:5.0f} s  {name}"]
    lines += [" " * 18 + line for text in current.notes for line in text.splitlines()]
    with printing:
        print("\n".join(lines), flush=True)
    return passed


def side_by_side(*steps):
    """Runs steps at the same time. Each is a function, or a tuple of one and its arguments."""
    threads = [threading.Thread(target=step, args=each if isinstance(each, tuple) else (each,)) for each in steps]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()

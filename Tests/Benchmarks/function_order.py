#!/usr/bin/env python3
"""Prints the functions of `serai` that a command, an idle agent and a task use, in that order, for the linker.

It puts a breakpoint on every function, and removes each at its first call. Needs root, x86-64, and a release build with symbols.
"""

import ctypes
import os
import signal
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from agents import HOST, PORT, Agent, argument_parser, busybox_job, enter_namespaces, running_agent

# ptrace(2).
TRACEME, PEEKUSER, POKEUSER, CONT, DETACH, SETOPTIONS, SEIZE = 0, 3, 6, 7, 17, 0x4200, 0x4206
FOLLOW_CHILDREN_AND_EXEC: int = 0x1E
EVENT_EXEC: int = 4
INSTRUCTION_POINTER: int = 16 * 8
BREAKPOINT: int = 0xCC

ptrace = ctypes.CDLL(None).ptrace
ptrace.restype = ctypes.c_long
ptrace.argtypes = [ctypes.c_long] * 4


def functions(program: Path) -> dict[int, str]:
    """The names by address."""
    table: str = subprocess.check_output(["readelf", "--wide", "--syms", program], text=True)
    rows = (line.split() for line in table.splitlines())
    return {int(row[1], 16): row[7] for row in rows if len(row) == 8 and row[3] == "FUNC" and row[6] != "UND"}


def write_memory(pid: int, address: int, data: bytes) -> None:
    """Writes to a traced process, also to its code."""
    with open(f"/proc/{pid}/mem", "r+b") as memory:
        memory.seek(address)
        memory.write(data)


class Trace:
    """The first calls of a process that this one traces."""

    def __init__(self, pid: int, names: dict[int, str]) -> None:
        self.names: dict[int, str] = names
        self.called: list[str] = []
        self.start: int = min(names)
        with open(f"/proc/{pid}/mem", "rb") as memory:
            memory.seek(self.start)
            self.code: bytes = memory.read(max(names) + 1 - self.start)

        patched = bytearray(self.code)
        for address in names:
            patched[address - self.start] = BREAKPOINT
        write_memory(pid, self.start, patched)

    def follow(self, goes_on: Callable[[], bool]) -> None:
        """Serves the breakpoints for as long as `goes_on` holds."""
        while goes_on():
            thread, status = os.waitpid(-1, os.WNOHANG)
            if not thread:
                signal.sigtimedwait([signal.SIGCHLD], 0.05)
            elif os.WIFSTOPPED(status):
                self.resume(thread, os.WSTOPSIG(status), event=status >> 16)

    def resume(self, thread: int, number: int, event: int) -> None:
        """Lets a stopped thread go on as if nothing had happened."""
        if number == signal.SIGTRAP and not event:
            address: int = ptrace(PEEKUSER, thread, INSTRUCTION_POINTER, 0) - 1
            self.called.append(self.names[address])
            write_memory(thread, address, bytes([self.code[address - self.start]]))
            ptrace(POKEUSER, thread, INSTRUCTION_POINTER, address)

        is_ours: bool = number in (signal.SIGTRAP, signal.SIGSTOP)
        ptrace(DETACH if event == EVENT_EXEC else CONT, thread, 0, 0 if is_ours else number)


def trace_command(command: list[str], names: dict[int, str]) -> list[str]:
    """What a command calls."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, preexec_fn=lambda: ptrace(TRACEME, 0, 0, 0))
    os.waitpid(process.pid, 0)
    ptrace(SETOPTIONS, process.pid, 0, FOLLOW_CHILDREN_AND_EXEC)

    trace = Trace(process.pid, names)
    ptrace(CONT, process.pid, 0, 0)
    trace.follow(Path(f"/proc/{process.pid}").exists)
    return trace.called


def trace_agent(pid: int, names: dict[int, str], done: Path) -> list[str]:
    """What an agent calls until the file `done` exists."""
    for thread in os.listdir(f"/proc/{pid}/task"):
        ptrace(SEIZE, int(thread), 0, FOLLOW_CHILDREN_AND_EXEC)

    trace = Trace(pid, names)
    trace.follow(lambda: not done.exists())

    # A thread may just have reached a breakpoint.
    write_memory(pid, trace.start, trace.code)
    deadline: float = time.monotonic() + 1
    trace.follow(lambda: time.monotonic() < deadline)
    return trace.called


def run_task(agent: Agent, name: str) -> None:
    """Runs one exec task to its end."""
    agent.register(busybox_job(name, ["true"]))
    agent.wait_for_allocations(name, "Complete", 1)


def main() -> None:
    """Traces in a process of its own, whose end releases the agent."""
    program: Path = argument_parser(__doc__).parse_args().programs / "serai"
    enter_namespaces()
    names: dict[int, str] = functions(program)
    called: list[str] = []

    blocking = {"initializer": signal.pthread_sigmask, "initargs": (signal.SIG_BLOCK, [signal.SIGCHLD])}
    with running_agent(program) as agent, ProcessPoolExecutor(1, **blocking) as tracer:
        run_task(agent, "first")
        for words in (["node", "status"], ["job", "status"]):
            called += tracer.submit(trace_command, [str(program), *words, f"-address=http://{HOST}:{PORT}"], names).result()

        done: Path = agent.folder / "done"
        # The agent gives back its pages of code 15 s after its start, and the breakpoints would go with them. By then its pools'
        # threads have ended too, which is not what an idle agent does.
        time.sleep(20)
        of_agent = tracer.submit(trace_agent, agent.process.pid, names, done)
        try:
            # Past the slowest of its periodic work.
            time.sleep(65)
            run_task(agent, "second")
        finally:
            done.touch()
        called += of_agent.result()

    print("# Generated by `make function-order`. The linker ignores names that no longer exist.")
    print("\n".join(dict.fromkeys(called)))


if __name__ == "__main__":
    main()

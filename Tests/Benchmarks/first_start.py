#!/usr/bin/env python3
"""Times an agent's first exec tasks. The first makes the host's snapshots if they are missing or outdated. Needs root."""

from agents import argument_parser, busybox_job, enter_namespaces, figure, running_agent, timed


def main() -> None:
    """Runs tasks until the agent watches the host's directories."""
    options = argument_parser(__doc__).parse_args()
    enter_namespaces()

    times: list[float] = []
    with running_agent(options.programs / "serai") as agent:
        for name in ("first", "second", "third", "fourth"):
            agent.register(busybox_job(name, ["true"]))
            times.append(timed(lambda: agent.wait_for_allocations(name, "Complete", 1)))
    print(f"An agent's first tasks took {', '.join(map(figure, times))} s.")


if __name__ == "__main__":
    main()

"""Draws and plays what scenarios lack: restores on another node, and private services. The scenario's checker knows neither."""

import random
import time
from pathlib import Path

from cluster import Cluster
from private import SERVICES, PrivateServices
from volume import Volume

# Each is played once, and then some are drawn again.
ACTIONS: list[str] = ["backUp", "restore", "write", "use", "replace"]
EXTRA_ACTIONS: int = 3
KILL_CHANCE: float = 0.4
LATEST_KILL_SECONDS: float = 0.5


def play_sequel(cluster: Cluster, volume: Volume, results: Path) -> None:
    """Raises if a check fails. The scenario fixes what is drawn."""
    draw = random.Random((results / "scenario.json").read_text())
    actions = ACTIONS + draw.choices(ACTIONS, k=EXTRA_ACTIONS)
    draw.shuffle(actions)

    services = PrivateServices(cluster, results)
    services.use([draw.choice(SERVICES)])
    services.check()

    def maybe_kill_agent() -> None:
        machine = draw.choice(cluster.servers + cluster.nodes)
        delay = draw.uniform(0, LATEST_KILL_SECONDS)
        if draw.random() < KILL_CHANCE and machine.is_running:
            print(f"    with a kill of the agent of {machine.name}", flush=True)
            time.sleep(delay)
            machine.kill_agent()
            machine.start_agent()
            cluster.wait_until_back([machine])

    # A restore needs a backup.
    for action in ["backUp", *actions]:
        print(f"  sequel: {action}", flush=True)
        match action:
            case "backUp":
                volume.back_up(meanwhile=maybe_kill_agent)
            case "restore":
                volume.restore(meanwhile=maybe_kill_agent)
            case "write":
                volume.write()
            case "use":
                services.use(draw.sample(SERVICES, draw.randint(1, len(SERVICES))))
                maybe_kill_agent()
            case "replace":
                services.replace(draw.choice(SERVICES))
                maybe_kill_agent()
        services.check()
        volume.check_writes()

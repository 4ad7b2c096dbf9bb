#!/usr/bin/env python3
"""Federates two regions of Nomad and two of Serai, does the same in both and compares what came of it. Needs root.

East is authoritative and has only a server. West has a server with a client.
"""

import contextlib
import http.client
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Benchmarks"))
import agents  # noqa: E402

PORTS: dict[str, int] = {"east": 5646, "west": agents.PORT}
JOB: str = """
job "%s" {
  %s
  group "g" {
    update { min_healthy_time = "1ms" }
    task "t" {
      driver = "exec"
      config {
        command = "/bin/busybox"
        args    = ["sh", "-c", "echo in $NOMAD_REGION; exec /bin/busybox sleep 600"]
      }
      resources { memory = 32 }
    }
  }
}
"""
# What docs/reference/differences.md lists as different.
KNOWN_DIFFERENCES: set[str] = {"regions while east is away", "agent/health of an unknown region"}


def call(at: str, method: str, path: str, body: Any = None, token: str = agents.ROOT_TOKEN) -> tuple[int, Any]:
    """The status and the body of one region's answer."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORTS[at], timeout=120)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), {"X-Nomad-Token": token})
        response = connection.getresponse()
        text = response.read().decode()
    return response.status, json.loads(text) if response.status == 200 and text else text


def settles(condition: Callable[[], bool]) -> bool:
    """Whether a condition comes true in the time that replication and gossip may take."""
    return agents.wait_until(condition, 90)


@contextlib.contextmanager
def east(program: Path) -> Iterator[subprocess.Popen[bytes]]:
    """The authoritative region's server, with ACLs bootstrapped."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "east.hcl").write_text(f"""
            region   = "east"
            data_dir = "{folder}/data"
            ports {{
              http = 5646
              rpc  = 5647
              serf = 5648
            }}
            acl {{ enabled = true }}
            server {{
              enabled              = true
              bootstrap_expect     = 1
              authoritative_region = "east"
            }}
            {agents.quiet_nomad_configuration({}) if program.name == "nomad" else ""}
        """)
        command: list[str | Path] = [program, "agent", "-config", Path(folder, "east.hcl")]
        with subprocess.Popen(command, env=agents.ENVIRONMENT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                if not settles(lambda: call("east", "PUT", "/v1/acl/bootstrap", {"BootstrapSecret": agents.ROOT_TOKEN})[0] == 200):
                    raise TimeoutError(f"{program}: east has no leader")
                yield process
            finally:
                process.kill()


def observe(cli: Path, server: subprocess.Popen[bytes]) -> Iterator[tuple[str, object]]:
    """What happens in two federated regions, by name."""

    def run(*words: str, text: str = "") -> subprocess.CompletedProcess[str]:
        variables = agents.ENVIRONMENT | {"NOMAD_ADDR": f"http://127.0.0.1:{PORTS['east']}", "NOMAD_TOKEN": agents.ROOT_TOKEN}
        return subprocess.run([cli, *words], env=variables, input=text, capture_output=True, text=True, timeout=180, check=False)

    def having(path: str) -> list[str]:
        return [region for region in PORTS if call(region, "GET", path)[0] == 200]

    yield "regions", call("east", "GET", "/v1/regions")
    yield "leaders", sorted((line.split()[-1], line.split()[4]) for line in run("server", "members").stdout.splitlines()[1:])
    for path in ("jobs", "status/leader", "status/peers", "regions", "agent/members", "agent/self", "agent/health", "metrics", "namespaces"):
        status, body = call("east", "GET", f"/v1/{path}?region=mars")
        yield f"{path} of an unknown region", (status, "No path to region" in str(body))
    yield "west's leader", call("east", "GET", "/v1/status/leader?region=west")[1].rpartition(":")[2]

    cases = {"own": ("west", []), "flag": ("", ["-region=west"]), "own-over-flag": ("west", ["-region=east"]), "none": ("", []), "global": ("global", [])}
    for name, (own, flags) in cases.items():
        run("job", "run", "-detach", *flags, "-", text=JOB % (name, f'region = "{own}"' if own else ""))
        yield f"job run: {name}", having(f"/v1/job/{name}")
    for name, query, in_body, own in (("job", "", "", "west"), ("query", "east", "", "west"), ("body", "", "west", "east"), ("all", "west", "east", "east")):
        call("east", "PUT", f"/v1/jobs?region={query}", {"Region": in_body, "Job": agents.busybox_job(name, ["true"]) | {"Region": own}})
        yield f"PUT /v1/jobs: {name}", [call(region, "GET", f"/v1/job/{name}")[1]["Region"] for region in having(f"/v1/job/{name}")]
    yield "job run follows the job", run("job", "run", "-", text=JOB % ("followed", 'region = "west"')).returncode
    allocation = call("west", "GET", "/v1/job/followed/allocations")[1][0]["ID"]
    yield "logs", run("alloc", "logs", "-region=west", allocation).stdout
    yield "exec", run("alloc", "exec", "-region=west", "-t=false", allocation, "/bin/busybox", "cat", text="there and back").stdout

    writes = {
        "namespace/shop": {"Name": "shop"},
        "node/pool/gpu": {"Name": "gpu"},
        "acl/policy/reader": {"Name": "reader", "Rules": 'namespace "*" { policy = "read" }'},
    }
    for path, body in writes.items():
        yield f"{path} written in west", (call("west", "PUT", f"/v1/{path}", body)[0], settles(lambda path=path: len(having(f"/v1/{path}")) == 2))
    for is_global in (False, True):
        token = call("west", "PUT", "/v1/acl/token", {"Type": "client", "Policies": ["reader"], "Global": is_global})[1]
        path = f"/v1/acl/token/{token['AccessorID']}"
        settles(lambda path=path: "west" in having(path))
        statuses = [call("east", "GET", f"/v1/jobs?region={region}", token=token["SecretID"])[0] for region in PORTS]
        yield f"token, global={is_global}", (having(path), statuses)
        yield f"token deleted, global={is_global}", (call("west", "DELETE", path)[0], settles(lambda path=path: not having(path)))
    yield "second bootstrap", call("west", "PUT", "/v1/acl/bootstrap")[0]
    for use in ({"Namespace": "shop"}, {"NodePool": "gpu"}):
        call("west", "PUT", "/v1/jobs", {"Job": agents.busybox_job("user", ["sleep", "600"], "service") | use})
    for path in ("namespace/shop", "node/pool/gpu"):
        status, body = call("east", "DELETE", f"/v1/{path}")
        yield f"{path} deleted while west uses it", (status == 200, "west" in body)

    server.kill()
    settles(lambda: "failed" in str(call("west", "GET", "/v1/agent/members")[1]))
    yield "regions while east is away", call("west", "GET", "/v1/regions")
    for method, path, body in (("GET", "jobs?region=east", None), ("PUT", "namespace/late", {"Name": "late"}), ("GET", "jobs", None)):
        status, answer = call("west", method, f"/v1/{path}", body)
        yield f"{method} {path} while east is away", (status, "No path to region" in str(answer))
    yield "a local token while east is away", call("west", "PUT", "/v1/acl/token", {"Type": "management"})[0]


def federate(program: Path, cli: Path) -> dict[str, object]:
    """Starts both regions and returns what `observe` sees there."""
    west = f"""
        region = "west"
        acl {{
          enabled           = true
          replication_token = "{agents.ROOT_TOKEN}"
        }}
        server {{
          authoritative_region = "east"
          server_join {{ retry_join = ["{agents.HOST}:5648"] }}
        }}
    """
    with east(program) as server, agents.running_agent(program, west, has_acls=True, bootstraps=False):
        return dict(observe(cli, server))


def main() -> None:
    arguments = agents.argument_parser(__doc__).parse_args()
    agents.enter_namespaces()
    serai = arguments.programs / "serai"
    expected = federate(arguments.nomad, arguments.nomad)
    differences = 0
    for cli in (serai, arguments.nomad):
        for name, seen in federate(serai, cli).items():
            if (seen != expected[name]) != (name in KNOWN_DIFFERENCES):
                differences += 1
                print(f"{name}, with the CLI of {cli.name}: {seen!r} on Serai, {expected[name]!r} on Nomad")
    print(f"{len(expected)} observations with each of two CLIs, {differences} unexpected")
    sys.exit(1 if differences else 0)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""relay.py SERAI [--all]: tasks on the bridge resolve names as the host's glibc does, also under a network policy.

--all adds musl, Go, Java and nginx as clients, and waits for addresses to expire. It takes four minutes.
"""
import contextlib
import http.server
import itertools
import socketserver
import sys
import time

from host import HERE, booted_host, shell, task, until
from name_server import BEHAVIOURS, NameServer, background

ALL = "--all" in sys.argv
ANSWERS = ("10.88.0.51", "10.88.0.52", "10.88.0.53")
# How long a network policy keeps the address of an answer with a short time to live, unless it is pinned.
ANSWER_SECONDS = 65
CLIENT = """
    network { mode = "bridge" }
    service { name = "own" }
    volume "shared" {
      type = "host"
      source = "shared"
    }
""" + task("t", "sleep 900", 'resources { memory = 1000 }\nvolume_mount {\nvolume = "shared"\ndestination = "/shared"\n}')


class OwnAddress(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + self.connection.getsockname()[0].encode())


def use_servers(*addresses, more=""):
    (host.folder / "resolv.conf").write_text("".join(f"nameserver {a}\n" for a in addresses) + "options timeout:3\n" + more)


def in_task(script):
    return host.serai("alloc", "exec", "-i=false", client, "/bin/sh", "-c", script).strip()


def can_enter_task():
    with contextlib.suppress(AssertionError):
        return in_task("echo yes")


def is_stored(address):
    return any(address.encode() in file.read_bytes() for file in (host.folder / "serai/client").glob("state.db*") if file.is_file())


def table(output):
    return dict(line.split() for line in output.splitlines())


def resolve(names, program="/shared/glibc"):
    return table(in_task(f"{program} {' '.join(names)}"))


def fetch(name):
    return in_task(f"curl --silent --max-time 20 http://{name}:8000 || true")


def compare_with_host():
    pairs = [pair for pair in itertools.product(BEHAVIOURS, repeat=2) if ALL or pair[1] != "silent"]
    names = [f"{first}.{second}.test." for first, second in pairs]
    expected = table(host.inside(f"{shared}/glibc {' '.join(names)}"))
    assert set(expected.values()) == {*ANSWERS[:2], "none"}, expected

    programs = ["/shared/glibc"]
    if ALL:
        shell(f"cd {HERE}/clients; musl-gcc -static -o {shared}/musl resolve.c; javac -d {shared} Resolve.java")
        shell(f"cd {HERE}/clients; CGO_ENABLED=0 go build -o {shared}/go resolve.go; cp nginx.sh {shared}")
        programs += ["/shared/musl", "/shared/go", "java -cp /shared Resolve", "sh /shared/nginx.sh"]

    for program in programs:
        # musl before 1.2.4 has no TCP.
        asked = [name for name in names if "musl" not in program or "truncated" not in name]
        found = resolve(asked, program)
        differences = {name: (expected[name], found[name]) for name in asked if found[name] != expected[name]}
        assert not differences, f"on the host, and for {program}: {differences}"


def check_cost_of_first_server():
    def seconds(run, folder):
        _, address, taken = run(f"bash -c 'TIMEFORMAT=%R; {{ time {folder}/glibc silent.good.test.; }} 2>&1'").split()
        assert address == ANSWERS[1], address
        return float(taken)

    on_host = seconds(host.inside, shared)
    until("a silent server costs a task no more than the host", lambda: seconds(in_task, "/shared") <= on_host)

    # No machine has this address, which the kernel reports after three quick tries.
    shell("echo 50 >/proc/sys/net/ipv4/neigh/eth0/retrans_time_ms")
    use_servers("10.88.0.99", "127.0.0.52")
    until("an unreachable server is not waited for", lambda: seconds(in_task, "/shared") < on_host / 2)


def check_burst():
    names = [f"{behaviour}.unknown.n{number}.test." for behaviour in ("slow", "truncated") for number in range(150)]
    assert resolve(names) == dict.fromkeys(names, ANSWERS[0])


def check_changed_host():
    # The new server fails for this name, and the one of the task's start would answer.
    assert resolve(["failing.good.test."]) == {"failing.good.test.": "none"}

    # Only the search domain makes this a name that the server has.
    use_servers("127.0.0.51", "127.0.0.52", more="search good.test\n")
    until("the task has the host's search domain", lambda: "good.test" in in_task("cat /etc/resolv.conf"))
    until("the task uses it", lambda: resolve(["failing"]) == {"failing": ANSWERS[1]})

    use_servers("127.0.0.59", "127.0.0.53")
    until("the task has lost the search domain", lambda: "good.test" not in in_task("cat /etc/resolv.conf"))


def check_policy(server):
    policy = 'name = "default"\nnetwork_policy {\ndefault = "deny"\negress = ["alias.shop.test:8000"]\n}'
    host.serai("namespace", "apply", "-", text=policy)
    until("the policy holds", lambda: not fetch(server.answer))
    assert not fetch("edge.cdn.test")
    assert fetch("alias.shop.test") == server.answer

    server.answer = ANSWERS[1]
    assert fetch("edge.cdn.test") == server.answer
    assert not fetch("other.cdn.test")
    if not ALL:
        return

    until("the agent has stored the addresses", lambda: is_stored(server.answer))
    host.inside("systemctl stop serai")
    # Time itself is the condition: an address that the kernel wrongly lets expire would close now, and a right one shows nothing.
    time.sleep(ANSWER_SECONDS)
    host.inside("systemctl start serai")
    until("the agent runs commands again", can_enter_task)
    until("the address that the name has lost is closed", lambda: not fetch(ANSWERS[2]))
    assert fetch(server.answer) == server.answer


def check_own_service_without_servers():
    until("the node knows its instances", lambda: b"own" in (host.folder / "serai/client/dns-catalog").read_bytes())
    host.inside("systemctl stop server")
    assert shell("dig +short @127.0.0.1 -p 8600 own.service.consul").startswith("10.88.0.")


def check_alias_without_agent():
    def status(name):
        return host.inside(f"nsenter --target {pid} --net dig @127.0.0.11 {name} | grep -o 'status: [A-Z]*'").split()[1]

    pid = host.inside("pgrep --oldest --full '^sleep 900'")
    # This renews the alias, and an agent that stops hands it over.
    assert status("alias.shop.test") == "NOERROR"
    host.inside("systemctl stop serai")
    assert (status("edge.cdn.test"), status("other.cdn.test")) == ("NOERROR", "NXDOMAIN")


with booted_host() as host:
    shared = host.folder / "shared"
    shell(f"cc -pthread -o {shared}/glibc {HERE}/clients/resolve.c")
    for address in ANSWERS:
        shell(f"ip address add {address}/32 dev lo")
    background(socketserver.ThreadingTCPServer(("", 8000), OwnAddress).serve_forever)

    NameServer("127.0.0.51", 0, ANSWERS[0])
    NameServer("127.0.0.52", 1, ANSWERS[1])
    # Unlike those on loopback, this server could be asked by the task itself.
    NameServer(ANSWERS[1], 1, ANSWERS[1])
    use_servers("127.0.0.51", ANSWERS[1])
    client = host.run("client", CLIENT)
    until("the client runs", lambda: host.status(client) == "running")
    use_servers("127.0.0.51", "127.0.0.52")
    compare_with_host()
    check_burst()
    if ALL:
        check_cost_of_first_server()

    # Nothing listens on the first address.
    successor = NameServer("127.0.0.53", 0, ANSWERS[2])
    use_servers("127.0.0.59", "127.0.0.53")
    until("the task uses the host's new server", lambda: fetch("good.good.test") == successor.answer)
    check_changed_host()

    check_policy(successor)
    check_own_service_without_servers()
    check_alias_without_agent()

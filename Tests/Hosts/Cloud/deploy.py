#!/usr/bin/env python3
"""Applies docs/examples/terraform-aws on moto, and boots a server and a client from its user data.

It runs in an empty network namespace (`unshare --net`). moto and the metadata service listen on loopback. The guests share a
link that stands for the VPC, on which they have the addresses that moto gave them.
"""

import argparse
import contextlib
import http.server
import json
import os
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import urllib.parse
import urllib.request
from base64 import b64decode
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
MOTO_PORT, METADATA_PORT, LINK_PORT = 5005, 5006, 5007
# Where a guest reaches this namespace's loopback.
HOST = "192.0.2.2"


def run(*command, **options):
    return subprocess.run([str(word) for word in command], check=True, text=True, stdout=subprocess.PIPE, **options).stdout


def wait_for(what, condition, seconds):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.5)  # The interval of the polling.


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def running(command, log):
    with open(log, "w") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class Metadata(http.server.BaseHTTPRequestHandler):
    """IMDSv2 of an instance with a role."""

    values = {
        "instance-id": "i-1",
        "instance-type": "t3.medium",
        "iam/security-credentials/": "agent",
        "iam/security-credentials/agent": json.dumps({"AccessKeyId": "id", "SecretAccessKey": "a/b+c", "Token": "t+/="}),
    }

    def do_PUT(self):
        self.answer(200, "session")

    def do_GET(self):
        value = self.values.get(self.path.removeprefix("/latest/meta-data/"))
        if self.headers["X-aws-ec2-metadata-token"] != "session":
            self.answer(401, "")
        else:
            self.answer(200 if value else 404, value or "")

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *arguments):
        pass


def user_data(instance):
    form = {"Action": "DescribeInstanceAttribute", "Version": "2016-11-15", "Attribute": "userData", "InstanceId": instance}
    headers = {"Authorization": "AWS4-HMAC-SHA256 Credential=id/20000101/us-east-1/ec2/aws4_request"}
    request = urllib.request.Request(f"http://127.0.0.1:{MOTO_PORT}/", urllib.parse.urlencode(form).encode(), headers)
    return b64decode(ElementTree.parse(urllib.request.urlopen(request)).findtext("{*}userData/{*}value")).decode()


class Deployment:
    """A copy of the example, prepared as docs/integrate/cloud.md says."""

    def __init__(self, options, work):
        self.program, self.folder = options.terraform, work / "example"
        shutil.copytree(HERE.parents[2] / "docs/examples/terraform-aws", self.folder)
        run("dpkg-deb", "--extract", options.package, work / "package")
        self.serai = work / "package/usr/lib/serai/serai"
        certificates = self.folder / "certificates"
        certificates.mkdir()
        run(self.serai, "tls", "ca", "create", cwd=certificates)
        for role in ["-server", "-client", "-cli"]:
            run(self.serai, "tls", "cert", "create", role, cwd=certificates)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", work / "key")
        self.variables = {
            "package": str(options.package),
            "gossip_key": run(self.serai, "operator", "gossip", "keyring", "generate").strip(),
            "ssh_public_key": str(work / "key.pub"),
            "allowed_cidrs": ["203.0.113.7/32"],
            # One of moto's images.
            "ami": "ami-12c6146b",
            "environment": {
                "AWS_ENDPOINT_URL": f"http://{HOST}:{MOTO_PORT}",
                "AWS_EC2_METADATA_SERVICE_ENDPOINT": f"http://{HOST}:{METADATA_PORT}",
            },
        }
        self.terraform("init", f"-plugin-dir={options.plugins}")
        self.terraform("fmt", "-check", "-diff")

    def terraform(self, *arguments):
        # Version 6 of the provider puts the account's id before the host of S3 Control. No such name exists, so moto is the proxy.
        proxy = {"HTTP_PROXY": os.environ["AWS_ENDPOINT_URL"]}
        return run(self.program, *arguments, cwd=self.folder, env=os.environ | proxy)

    def apply(self, **variables):
        """The instances by name."""
        (self.folder / "terraform.tfvars.json").write_text(json.dumps(self.variables | variables))
        print(next(line for line in self.terraform("apply", "-auto-approve").splitlines() if "Apply complete" in line))
        state = json.loads((self.folder / "terraform.tfstate").read_text())
        instances = next(resource for resource in state["resources"] if resource["type"] == "aws_instance")["instances"]
        return {instance["index_key"]: instance["attributes"] for instance in instances}


def check_cluster(deployment):
    machines = deployment.apply()
    assert sorted(machines) == [f"{role}-{number}" for role in ["client", "server"] for number in [1, 2, 3]], machines
    servers = [machine for machine in machines.values() if machine["tags"].get("serai-server") == "serai"]
    assert len(servers) == len({server["availability_zone"] for server in servers}) == 3, servers
    for name, machine in machines.items():
        text = user_data(machine["id"])
        assert len(text) < 16384 and "PRIVATE KEY" not in text and deployment.variables["gossip_key"] not in text
        assert ("bootstrap_expect = 3" in text) == name.startswith("server"), text
    deployment.terraform("destroy", "-auto-approve")


def make_disk(options, work, name, machine, serai):
    tree = work / name
    # Hard links where possible: files are only added to the copy, or replaced.
    if subprocess.run(["cp", "-al", options.root, tree], stderr=subprocess.DEVNULL).returncode:
        shutil.rmtree(tree, ignore_errors=True)
        run("cp", "-a", options.root, tree)
    files = {
        "var/lib/cloud/seed/nocloud/user-data": user_data(machine["id"]),
        "var/lib/cloud/seed/nocloud/meta-data": f"instance-id: {machine['id']}\nlocal-hostname: {name}\n",
        # No other data source is probed, and apt has no mirror to ask.
        "etc/cloud/cloud.cfg.d/99-test.cfg": "datasource_list: [NoCloud]\nnetwork: {config: disabled}\n"
        "cloud_init_modules: [write-files]\ncloud_config_modules: [runcmd]\ncloud_final_modules: [scripts-user]\n",
        "etc/apt/apt.conf.d/99-test": 'Dir::Etc::sourcelist "/dev/null";\nDir::Etc::sourceparts "/dev/null";\n',
        "etc/systemd/system/links.service": "[Unit]\nDefaultDependencies=no\nBefore=cloud-init-local.service\n"
        "After=systemd-modules-load.service\n[Service]\nType=oneshot\nExecStart=/bin/ip -batch /links\n",
        "links": f"link set eth0 up\naddress add {machine['private_ip']}/16 dev eth0\nroute add default dev eth0\n"
        "link set eth1 up\naddress add 192.0.2.15/24 dev eth1\n",
        "etc/systemd/system/guest.service": "[Unit]\nAfter=cloud-final.service\n[Service]\nExecStart=/bin/bash /guest.sh\n"
        "StandardOutput=tty\nStandardError=tty\nTTYPath=/dev/ttyS0\n",
        "guest.sh": (HERE / "guest.sh").read_text(),
    }
    if name.startswith("server"):
        # An emulated client on a busy host can stand still for longer than the default.
        files["etc/serai.d/timeout.hcl"] = 'server { heartbeat_grace = "3m" }\n'
    for path, text in files.items():
        (tree / path).parent.mkdir(parents=True, exist_ok=True)
        (tree / path).write_text(text)
    # A debug build needs the toolchain's libraries.
    for library in [word for word in run("ldd", serai).split() if "/swift/" in word]:
        run("install", "-D", library, f"{tree}{library}")
    run("mke2fs", "-q", "-t", "ext4", "-d", tree, f"{tree}.img", "4G")
    return f"{tree}.img"


def guest(options, disk, number):
    link = f"{'connect' if number else 'listen'}=127.0.0.1:{LINK_PORT}"
    kernel = "root=/dev/vda rw console=ttyS0 quiet mitigations=off net.ifnames=0 systemd.mask=serial-getty@ttyS0.service"
    return [
        *f"qemu-system-x86_64 -accel {options.accel} -cpu max -m 1536 -nographic -nodefaults -serial stdio".split(),
        *f"-netdev socket,id=vpc,{link} -device virtio-net-pci,netdev=vpc,mac=52:54:00:00:00:0{number}".split(),
        *"-netdev user,id=mocks,net=192.0.2.0/24,ipv6=off -device virtio-net-pci,netdev=mocks -device virtio-rng-pci".split(),
        *["-smbios", "type=1,manufacturer=Amazon EC2", "-drive", f"file={disk},format=raw,if=virtio,cache=unsafe"],
        *["-kernel", options.root / "vmlinuz", "-initrd", options.root / "initrd.img"],
        *["-append", f"{kernel} ds=nocloud systemd.wants=links.service systemd.wants=guest.service"],
    ]


def check_guests(options, work, deployment):
    machines = deployment.apply(server_count=1, client_count=1)
    logs = [options.logs / f"{name}.log" for name in ["server-1", "client-1"]]
    with contextlib.ExitStack() as stack:
        disks = [make_disk(options, work, log.stem, machines[log.stem], deployment.serai) for log in logs]
        guests = []
        for number, (disk, log) in enumerate(zip(disks, logs)):
            print(f"booting {log.stem}; its console is in {log}", flush=True)
            guests.append(stack.enter_context(running(guest(options, disk, number), log)))
            wait_for("the guests' link listens", lambda: f":{LINK_PORT} " in run("ss", "-Htan"), 60)

        def have_passed():
            consoles = [log.read_text(errors="replace") for log in logs]
            for console, process in zip(consoles, guests):
                assert "GUEST FAILED" not in console and process.poll() is None, console
            return all("GUEST PASSED" in console for console in consoles)

        wait_for("both guests pass", have_passed, 2400)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ["terraform", "plugins", "package", "logs"]:
        parser.add_argument(f"--{name}", type=lambda text: Path(text).absolute(), required=True)
    parser.add_argument("--root", type=lambda text: Path(text).absolute(), help="from make-root.sh; without it no guest boots")
    parser.add_argument("--accel", default="tcg")
    options = parser.parse_args()
    assert not run("ip", "route", "show", "table", "all"), "run this under `unshare --net`"
    run("ip", "link", "set", "lo", "up")
    for name in [name for name in os.environ if name.startswith(("AWS_", "TF_")) or name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ.update(
        AWS_ENDPOINT_URL=f"http://127.0.0.1:{MOTO_PORT}",
        AWS_ACCESS_KEY_ID="id",
        AWS_SECRET_ACCESS_KEY="secret",
        AWS_EC2_METADATA_DISABLED="true",
        CHECKPOINT_DISABLE="1",
        TF_CLI_ARGS="-no-color",
    )
    metadata = http.server.ThreadingHTTPServer(("127.0.0.1", METADATA_PORT), Metadata)
    threading.Thread(target=metadata.serve_forever, daemon=True).start()
    options.logs.mkdir(parents=True, exist_ok=True)
    moto = ["moto_server", "-H", "127.0.0.1", "-p", str(MOTO_PORT)]
    with tempfile.TemporaryDirectory(dir=options.logs) as work, running(moto, options.logs / "moto.log"):
        wait_for("moto listens", lambda: listens(MOTO_PORT), 120)
        deployment = Deployment(options, Path(work))
        check_cluster(deployment)
        if options.root:
            check_guests(options, Path(work), deployment)
    print("the deployment passed")


if __name__ == "__main__":
    main()

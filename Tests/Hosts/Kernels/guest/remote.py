"""Another machine, played by a network namespace: it calls the node, and has a web server, a name server and a registry."""
import ctypes
import gzip
import hashlib
import io
import json
import os
import socket
import tarfile
import threading

from steps import shell

NODE = "192.0.2.1"
ADDRESS = "192.0.2.2"
IMAGE = f"{ADDRESS}:5000/busybox:1"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
OCI = "application/vnd.oci.image."
CLONE_NEWNET = 0x40000000
libc = ctypes.CDLL(None, use_errno=True)


def new_socket(kind=socket.SOCK_STREAM):
    """A socket of the remote machine."""
    def enter(namespace):
        if libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns")

    with open("/proc/thread-self/ns/net") as home, open("/run/netns/remote") as remote:
        enter(remote)
        try:
            return socket.socket(type=kind)
        finally:
            enter(home)


def fetch(port, path="/", connection=None, seconds=60):
    """The page at a port of the node, as the remote machine gets it."""
    with connection or new_socket() as caller:
        caller.settimeout(seconds)
        caller.connect((NODE, port))
        caller.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return caller.makefile("rb").read().partition(b"\r\n\r\n")[2].decode().strip()


def layer(*entries):
    """A tar archive. An entry is a path, a mode, an owner, and bytes for a file, text for a link or None for a directory."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for path, mode, owner, content in entries:
            entry = tarfile.TarInfo(path)
            entry.mode, entry.uid, entry.gid = mode, owner, owner
            if content is None:
                entry.type = tarfile.DIRTYPE
            elif isinstance(content, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, content
            else:
                entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content) if entry.size else None)
    return archive.getvalue()


def registry():
    """Type and body by the last part of a path. The index has an image for each platform, which says so in $PLATFORM."""
    documents = {}

    def store(kind, body):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        digest = "sha256:" + hashlib.sha256(body).hexdigest()
        documents[digest] = (OCI + kind, body)
        return {"mediaType": OCI + kind, "digest": digest, "size": len(body)}

    with open("/bin/busybox", "rb") as file:
        base = layer(("bin", 0o755, 0, None), ("bin/busybox", 0o755, 0, file.read()), ("bin/sh", 0o777, 0, "busybox"),
                     ("etc", 0o755, 0, None), ("etc/deleted", 0o644, 0, b"x"), ("etc/shadow", 0o600, 0, b"x"),
                     ("etc/passwd", 0o644, 0, b"root:x:0:0::/:/bin/sh\napp:x:1000:1000::/home:/bin/sh\n"),
                     ("tmp", 0o1777, 0, None))
    top = layer(("etc", 0o755, 0, None), ("etc/.wh.deleted", 0o644, 0, b""), ("home", 0o700, 1000, None),
                ("home/own", 0o600, 1000, b"x"))
    layers = [store("layer.v1.tar", base), store("layer.v1.tar+gzip", gzip.compress(top))]
    contents = {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(tar).hexdigest() for tar in (base, top)]}
    manifests = []
    for architecture, variant in (("arm", "v7"), ("386", ""), ("arm64", "v8"), ("amd64", "")):
        platform = {"os": "linux", "architecture": architecture, **({"variant": variant} if variant else {})}
        config = store("config.v1+json", {**platform, "rootfs": contents, "config": {"Env": [f"PLATFORM={architecture}"]}})
        manifest = {"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json", "config": config, "layers": layers}
        manifests.append({**store("manifest.v1+json", manifest), "platform": platform})
    index = store("index.v1+json", {"schemaVersion": 2, "mediaType": OCI + "index.v1+json", "manifests": manifests})
    documents["1"] = documents[index["digest"]]
    return documents


def serve_http(listener, documents):
    """Answers with a document of the registry, and otherwise with the caller's address."""
    def answer(connection, caller):
        with connection, connection.makefile("rb") as request:
            # A client tries TLS first.
            if request.peek(1)[:1] not in (b"G", b"H"):
                return
            method, path, _ = request.readline().decode().split()
            while request.readline().strip():
                pass
            kind, body = documents.get(path.rpartition("/")[2], ("text/plain", caller[0].encode()))
            head = f"HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
            connection.sendall(head.encode() + (body if method == "GET" else b""))

    while True:
        threading.Thread(target=answer, args=listener.accept(), daemon=True).start()


def serve_dns(listener):
    """Gives the remote machine's address for every name outside of `consul`."""
    while True:
        query, caller = listener.recvfrom(1500)
        question = query[12:query.index(0, 12) + 5]
        is_known = question[-4:-2] == b"\0\1" and b"\6consul\0" not in question
        record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(ADDRESS) if is_known else b""
        listener.sendto(query[:2] + b"\x81\x80\0\1\0" + bytes([is_known]) + b"\0\0\0\0" + question + record, caller)


def start():
    shell(f"""ip netns add remote
        ip link add eth0 type veth peer name eth0 netns remote
        ip address add {NODE}/24 dev eth0
        ip link set eth0 up
        ip -n remote address add {ADDRESS}/24 dev eth0
        ip -n remote link set eth0 up
        ip -n remote link set lo up
        echo nameserver {ADDRESS} >/etc/resolv.conf""")
    web, names = new_socket(), new_socket(socket.SOCK_DGRAM)
    web.bind((ADDRESS, 5000))
    web.listen(128)
    names.bind((ADDRESS, 53))
    threading.Thread(target=serve_http, args=(web, registry()), daemon=True).start()
    threading.Thread(target=serve_dns, args=(names,), daemon=True).start()

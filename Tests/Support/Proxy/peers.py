#!/usr/bin/python3
"""Stand-ins for the systems that Serai calls, by HTTP and HTTPS on loopback, for ProxyTests.

Usage: peers.py FOLDER HTTP_PORT HTTPS_PORT. FOLDER has cert.pem, key.pem and the files to serve. The first label of the host name
chooses the system. A request that comes the wrong way, past the proxy or through it, gets 421. Each request is printed.
"""

import hashlib
import http.server
import json
import pathlib
import re
import ssl
import sys
import threading
import urllib.parse

from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

FOLDER = pathlib.Path(sys.argv[1])
PLAIN, SECURE = int(sys.argv[2]), int(sys.argv[3])
PROXY_ADDRESS = "127.0.0.2"
DIRECT = ("127", "direct", "metadata")
ROLE = Credentials("role", "se/cr+et", "session/token==")
KEYS = {"role": ROLE, "job": Credentials("job", "other")}


def signer(request, service):
    """The id of the key for which botocore computes the request's signature; None if there is none."""
    found = re.fullmatch(
        r"AWS4-HMAC-SHA256 Credential=(\w+)/\d{8}/eu-west-1/(\w+)/aws4_request, SignedHeaders=(\S+), Signature=(\w+)",
        request.headers.get("Authorization", ""),
    )
    if not found or found[1] not in KEYS or found[2] != service:
        return None
    key, names = KEYS[found[1]], found[3].split(";")
    required = {"host"} | {name.lower() for name in request.headers if name.lower().startswith("x-amz-")}
    if not required <= set(names) or any(name not in request.headers for name in names):
        return None
    if request.headers.get("X-Amz-Security-Token") != key.token:
        return None
    if service == "s3" and request.headers.get("X-Amz-Content-Sha256") != hashlib.sha256(request.body).hexdigest():
        return None
    url = f"https://{request.headers['Host']}{request.path}"
    copy = AWSRequest(request.command, url, {name: request.headers[name] for name in names}, request.body)
    copy.context["timestamp"] = request.headers["X-Amz-Date"]
    auth = (S3SigV4Auth if service == "s3" else SigV4Auth)(key, service, "eu-west-1")
    signature = auth.signature(auth.string_to_sign(copy, auth.canonical_request(copy)), copy)
    return found[1] if signature == found[4] else None


def ec2(request, path):
    if not signer(request, "ec2"):
        return 401, "<Response><Code>AuthFailure</Code></Response>"
    if b"denied" in request.body:
        return 403, "<Response><Code>UnauthorizedOperation</Code></Response>"
    return 200, "<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>"


def ecs(request, path):
    return (200, {}) if signer(request, "ecs") else (403, {"__type": "InvalidSignatureException"})


def s3(request, path):
    if path.startswith("/public/"):
        return (403, "<Error><Code>InvalidAccessKeyId</Code></Error>") if "Authorization" in request.headers else (200, "public")
    key = signer(request, "s3")
    if not key or path.startswith("/denied/"):
        return 403, "<Error><Code>AccessDenied</Code></Error>"
    if path == "/bucket":
        return 200, "<ListBucketResult><Contents><Key>a b/c+d=~&#xE9;</Key></Contents></ListBucketResult>"
    return 200, key


def metadata(request, path):
    if path == "/latest/api/token":
        return 200, "session"
    if request.headers.get("X-aws-ec2-metadata-token") != "session":
        return 401, ""
    if path.endswith("/security-credentials/node"):
        return 200, {"AccessKeyId": ROLE.access_key, "SecretAccessKey": ROLE.secret_key, "Token": ROLE.token}
    return (200, "node") if path.endswith("/security-credentials/") else (404, "")


def cloud(request, path):
    """The token endpoints and APIs of Google Cloud and Azure."""
    if path.endswith("/token"):
        return 200, {"access_token": "" if "tokenless" in path else "t", "expires_in": 3600}
    if request.headers.get("Authorization") != "Bearer t" or "denied" in path:
        return 403, {"error": {"code": "NotForYou"}}
    return 200, {}


def registry(request, path):
    configuration = b'{"rootfs":{"diff_ids":[]}}'
    if path == "/token":
        return 200, {"token": "t"}
    if request.headers.get("Authorization") != "Bearer t":
        return 401, "", {"WWW-Authenticate": f'Bearer realm="https://{request.headers["Host"]}/token"'}
    if "/denied/" in path:
        return 403, {"errors": [{"message": "not for you"}]}
    if "/blobs/" in path:
        return 200, configuration
    digest = "sha256:" + hashlib.sha256(configuration).hexdigest()
    return 200, {"schemaVersion": 2, "config": {"digest": digest, "size": len(configuration)}, "layers": []}


def vault(request, path):
    return {
        "/v1/sys/health": (200, {"version": "1.18.0"}),
        "/v1/auth/jwt-nomad/login": (200, {"auth": {"client_token": "t", "lease_duration": 3600}}),
        "/v1/kv/good": (200, {"data": {"password": "hunter2"}}),
        "/v1/kv/hollow": (200, {"data": None}),
        "/v1/kv/silent": (204, ""),
        "/v1/kv/elsewhere": (404, "<html>Not Found</html>"),
    }.get(path, (403, {"errors": ["permission denied"]}))


def consul(request, path):
    return {
        "/v1/agent/self": (200, {"Config": {"Version": "1.20.0", "Datacenter": "dc1"}}),
        "/v1/kv/good": (200, [{"Key": "good", "Value": "dmFsdWU="}], {"X-Consul-Index": "1"}),
        "/v1/kv/denied": (403, "Permission denied"),
        "/v1/kv/hollow": (200, []),
    }.get(path, (200, {}))


def login(request, path):
    if path == "/.well-known/openid-configuration":
        return 302, "", {"Location": "/discovery"}
    origin = "https://" + request.headers["Host"]
    return {
        "/discovery": (200, {"issuer": origin, "jwks_uri": origin + "/keys"}),
        "/keys": (301, "", {"Location": "/jwks.json"}),
        "/plain": (301, "", {"Location": f"http://login.localhost:{PLAIN}/jwks.json"}),
    }.get(path) or files(request, path)


refusals = [503]


def loki(request, path):
    return (refusals.pop(), "") if refusals else (204, "")


def prometheus(request, path):
    return 403, ""


def files(request, path):
    if path == "/away":
        return 302, "", {"Location": f"http://direct.localhost:{PLAIN}/file"}
    if path == "/back":
        return 307, "", {"Location": f"https://files.localhost:{SECURE}/file"}
    file = FOLDER / "files" / path.lstrip("/")
    return (200, file.read_bytes()) if file.is_file() else (403 if "denied" in path else 404, "")


SYSTEMS = {system.__name__: system for system in (ec2, ecs, s3, metadata, cloud, registry, vault, consul, login, loki, prometheus)}
SYSTEMS["127"] = registry


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        name, path = self.headers["Host"].split(".")[0], urllib.parse.urlsplit(self.path).path
        is_astray = (self.client_address[0] == PROXY_ADDRESS) == (name in DIRECT) or "Proxy-Authorization" in self.headers
        status, body, *headers = (421, "") if is_astray else SYSTEMS.get(name, files)(self, path)
        body = body if isinstance(body, bytes) else (body if isinstance(body, str) else json.dumps(body)).encode()
        sys.stdout.write(f"{name} {status} {path}\n")
        sys.stdout.flush()
        self.send_response(status)
        for header in {"Content-Length": str(len(body)), **dict(*headers)}.items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_GET = do_HEAD = do_POST = do_PUT = answer


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128


plain, secure = Server(("127.0.0.1", PLAIN), Handler), Server(("127.0.0.1", SECURE), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(FOLDER / "cert.pem", FOLDER / "key.pem")
secure.socket = context.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
threading.Thread(target=plain.serve_forever).start()
print("ready", flush=True)
secure.serve_forever()

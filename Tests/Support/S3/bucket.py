"""Stands in for S3 on a loopback port: python3 bucket.py PORT. It has the actions that backups use, and keeps objects in memory."""

import hashlib
import http.server
import sys
import urllib.parse
import uuid

OBJECTS: dict[str, bytes] = {}
UPLOADS: dict[str, dict[int, bytes]] = {}


class Bucket(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_signed = "Credential=tester/" in self.headers.get("Authorization", "")
        if is_signed and self.headers["X-Amz-Content-Sha256"] == hashlib.sha256(body).hexdigest():
            status, answer = self.act(body)
        else:
            status, answer = 403, b"<Error><Code>AccessDenied</Code></Error>"

        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.send_header("ETag", '"part"')
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def act(self, body: bytes) -> tuple[int, bytes]:
        url = urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        key = urllib.parse.unquote(url.path).lstrip("/").partition("/")[2]

        match self.command:
            case "GET" if "list-type" in query:
                keys = "".join(f"<Contents><Key>{each}</Key></Contents>" for each in sorted(OBJECTS) if each.startswith(query["prefix"]))
                return 200, f"<ListBucketResult>{keys}</ListBucketResult>".encode()
            case "GET" if key not in OBJECTS:
                return 404, b"<Error><Code>NoSuchKey</Code></Error>"
            case "GET" if "Range" in self.headers:
                first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
                return 206, OBJECTS[key][first : last + 1]
            case "GET":
                return 200, OBJECTS[key]
            case "POST" if "uploads" in query:
                upload = uuid.uuid4().hex
                UPLOADS[upload] = {}
                return 200, f"<InitiateMultipartUploadResult><UploadId>{upload}</UploadId></InitiateMultipartUploadResult>".encode()
            case "POST":
                OBJECTS[key] = b"".join(part for _, part in sorted(UPLOADS.pop(query["uploadId"]).items()))
                return 200, b"<CompleteMultipartUploadResult></CompleteMultipartUploadResult>"
            case "PUT" if "uploadId" in query:
                UPLOADS[query["uploadId"]][int(query["partNumber"])] = body
            case "PUT":
                OBJECTS[key] = body
            case _ if "uploadId" in query:
                UPLOADS.pop(query["uploadId"], None)
            case _:
                OBJECTS.pop(key, None)
        return (204 if self.command == "DELETE" else 200), b""


with http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Bucket) as server:
    print("listening", flush=True)
    server.serve_forever()

"""A name server on UDP and TCP whose behaviour is spelled out in the name that it is asked for."""
import contextlib
import socket
import struct
import threading
import time

BEHAVIOURS = ("good", "slow", "silent", "failing", "refusing", "unknown", "truncated", "lame")
CODES = {"failing": 2, "unknown": 3, "refusing": 5}
RESPONSE, TRUNCATED, RECURSION_AVAILABLE = 0x8100, 0x200, 0x80
A, CNAME = 1, 5


def background(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


def encode(labels):
    return b"".join(bytes([len(label)]) + label.encode() for label in labels) + b"\0"


def record(labels, kind, data):
    return encode(labels) + struct.pack(">HHIH", kind, 1, 1, len(data)) + data


class NameServer:
    """Acts as the label at `position` says, and answers with `answer`. A name that begins with `alias` leads to `edge.cdn.test`."""

    def __init__(self, address, position, answer):
        self.position = position
        self.answer = answer
        datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        datagrams.setsockopt(socket.SOL_SOCKET, 33, 4 << 20)  # SO_RCVBUFFORCE
        datagrams.bind((address, 53))
        background(self.serve_datagrams, datagrams)
        background(self.serve_streams, socket.create_server((address, 53), backlog=512))

    def respond(self, query, is_stream):
        labels, end = [], 12
        while length := query[end]:
            labels.append(query[end + 1:end + 1 + length].decode())
            end += length + 1

        behaviour = labels[self.position]
        if behaviour == "silent":
            return None
        if behaviour == "slow":
            time.sleep(1)

        flags = RESPONSE | CODES.get(behaviour, 0) | (0 if behaviour == "lame" else RECURSION_AVAILABLE)
        if behaviour == "truncated" and not is_stream:
            flags |= TRUNCATED
        records = []
        if behaviour == "alias":
            records.append(record(labels, CNAME, encode(labels := ["edge", "cdn", "test"])))
        if flags == RESPONSE | RECURSION_AVAILABLE and query[end + 2] == A:
            records.append(record(labels, A, socket.inet_aton(self.answer)))
        return query[:2] + struct.pack(">5H", flags, 1, len(records), 0, 0) + query[12:end + 5] + b"".join(records)

    def serve_datagrams(self, server):
        def answer(query, peer):
            if response := self.respond(query, False):
                server.sendto(response, peer)

        while True:
            background(answer, *server.recvfrom(1500))

    def serve_streams(self, server):
        def answer(connection):
            with connection, contextlib.suppress(OSError):
                while size := connection.recv(2, socket.MSG_WAITALL):
                    if response := self.respond(connection.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL), True):
                        connection.sendall(len(response).to_bytes(2, "big") + response)

        while True:
            background(answer, server.accept()[0])

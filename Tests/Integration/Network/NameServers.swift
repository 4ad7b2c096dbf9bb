import Testing

extension NetworkHost {
  /// Answers every query for an IPv4 address with its second argument. Like systemd-resolved, a server on loopback ignores
  /// queries from other addresses.
  private static let nameServer: String = """
    import socket, sys, threading
    def answer(query):
        question = query[12:query.index(0, 12) + 5]
        record = bytes([192, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4]) + socket.inet_aton(sys.argv[2])
        count = int(question[-3] == 1)
        return query[:2] + bytes([129, 128, 0, 1, 0, count, 0, 0, 0, 0]) + question + record * count
    def streams(listener):
        while True:
            with listener.accept()[0].makefile("rwb") as stream:
                while size := stream.read(2):
                    reply = answer(stream.read(int.from_bytes(size, "big")))
                    stream.write(len(reply).to_bytes(2, "big") + reply)
                    stream.flush()
    threading.Thread(target=streams, args=[socket.create_server((sys.argv[1], 53))]).start()
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((sys.argv[1], 53))
    print("ready", flush=True)
    while True:
        query, sender = server.recvfrom(999)
        if sender[0].startswith("127.") or not sys.argv[1].startswith("127."):
            server.sendto(answer(query), sender)
    """

  /// Starts a name server on the host's loopback, for which every name is 10.213.0.53, and one on the remote machine.
  /// - Returns: a process in whose mount namespace an agent uses the first.
  func serveNames() async throws -> Int32 {
    let script = try scratch.write("dns.py", Self.nameServer)
    for server in [
      try launch(["/usr/bin/python3", script, "127.0.0.53", "10.213.0.53"]),
      try launch(["/usr/bin/python3", script, NetworkHost.remoteAddress, "10.213.0.54"], on: .remote),
    ] {
      try await until("the name server listens") { HostProcess.text(server.log) == "ready\n" }
    }
    // A mount namespace that outlives the agent, in which the host's resolv.conf names the stub.
    let stub = try scratch.write("resolv.conf", "nameserver 127.0.0.53\nsearch jobs.test\n")
    let holder = try scratch.launch(
      "/usr/bin/unshare",
      [
        "--mount", "/bin/sh", "-ec",
        """
        mount --bind \(stub) /etc/resolv.conf
        for folder in /run/netns /run/systemd/resolve /run/NetworkManager; do
          [ ! -d $folder ] || mount -t tmpfs tmpfs $folder
        done
        echo ready; exec sleep 1200
        """,
      ])
    try await until("the mounts are made") { HostProcess.text(holder.log) == "ready\n" }
    return holder.pid
  }
}

import Codec
import Glibc
import Linux
import TestKit
import Testing

/// A server, two nodes, and the volume `data` with `migrate = true` on the first.
struct MovingCluster {
  let scratch: Scratch
  let server: Agent
  private(set) var clients: [Agent] = []
  private(set) var disks: [LoopDisk] = []
  private(set) var nodes: [String] = []
  private(set) var id: String = ""

  /// - Parameters:
  ///   - canLosePower: gives each node a disk of its own.
  ///   - volume: more of the volume's file.
  ///   - program: another `serai` than the one that was built with the tests.
  init(
    _ scratch: Scratch, canLosePower: Bool = false, volume: String = "parameters { mode = \"0777\" }",
    program: String? = nil
  ) async throws {
    self.scratch = scratch
    server = try Agent(scratch, .server, label: "server", serverSettings: "heartbeat_grace = \"5m\"")
    server.use(program: program)
    try await server.start()

    for name in ["one", "two"] {
      if canLosePower { disks.append(try await LoopDisk(scratch, type: "ext4", size: "2G", name: name + "-disk")) }
      let client = try Agent(
        scratch, .client(server: server.rpcPort), label: name, dataFolder: disks.last.map { $0.folder + "/data" },
        ownCgroup: true, launcher: disks.last?.launcher ?? [])
      client.use(program: program)
      try await client.start()
      clients.append(client)

      let node: String = try await eventually("\(name) is ready") { [server] in
        let all = try await server.get("/v1/nodes").arrayValue ?? []
        return all.first { $0["Name"]?.stringValue == name && $0["Status"] == "ready" }?["ID"]?.stringValue
      }
      nodes.append(node)
    }

    let text =
      "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"\nnode_id = \"\(nodes[0])\"\nmigrate = true\n\(volume)\n"
    try await server.succeeds("volume", "create", try scratch.write("volume.hcl", text))
    id = try #require(try await server.get("/v1/volumes?type=host").arrayValue?.first?["ID"]?.stringValue)
  }

  func volume() async throws -> JSONValue { try await server.get("/v1/volume/host/\(id)") }
  func path(on node: Int) -> String { "\(clients[node].dataFolder)/host_volumes/\(id)" }

  func waitForPhase(_ phase: String) async throws {
    try await until("the move is \(phase)") { try await volume()["Move"]?["Phase"]?.stringValue == phase }
  }

  /// Runs a command, and returns as soon as an agent logs `moment`; at once if that is empty.
  func run(_ command: String, until moment: String) async throws {
    let logs = try (["server"] + clients.map(\.label)).map { name in
      let file = OpenFile(try .open("\(scratch.folder)/\(name).log"))
      return (file: file, start: Int64(try file.descriptor.status().size))
    }
    try await Operator(agent: server).expect(command)

    try await until(moment, every: .milliseconds(2)) {
      try logs.contains { log in
        strstr(String(decoding: try log.file.descriptor.read(upTo: 1 << 20, at: log.start), as: UTF8.self), moment)
          != nil
      }
    }
  }

  /// Waits for the end of a move, and checks that one copy is left.
  /// - Returns: the node that has it.
  func settle() async throws -> Int {
    let node: Int = try await eventually("the move ends", within: 300, orSay: { String(server.logText.suffix(3000)) }) {
      guard let volume = try? await volume(), volume["Move"] == nil, volume["State"] == "ready" else { return nil }
      return nodes.firstIndex { $0 == volume["NodeID"]?.stringValue }
    }
    try #require(Files.exists(path(on: node)) && !Files.exists(path(on: 1 - node)))
    return node
  }
}

/// PostgreSQL on that volume, under `pgbench` and a client that notes each row that was acknowledged.
struct LoadedDatabase {
  private let scratch: Scratch
  private let environment: String

  /// - Parameter scale: of `pgbench`; each unit is 15 MB.
  init(in cluster: MovingCluster, scale: Int) async throws {
    let port = try FreePorts.next()
    let programs = "PATH=$(ls -dv /usr/lib/postgresql/*/bin | tail -n 1):$PATH"
    scratch = cluster.scratch
    environment = "export \(programs) PGHOST=127.0.0.1 PGPORT=\(port) PGUSER=postgres; cd \(scratch.folder)\n"

    // The last thing that a clean shutdown writes is pg_control.
    let script = """
      \(programs)
      [ -e /data/main ] || initdb -D /data/main -U postgres -A trust -N --wal-segsize 1
      echo $(($(date +%s%3N) - $(date -r /data/main/global/pg_control +%s%3N))) >/data/gap
      exec postgres -D /data/main -h 127.0.0.1 -p \(port) -k '' -c max_wal_size=\(max(5 * scale, 32))MB -c min_wal_size=8MB
      """
    let (group, task) = volumeBlocks()
    try await cluster.server.submit(
      "db",
      shellJob(
        "db", script: script, group: group + "restart {\n attempts = 100\n delay = \"100ms\"\n}",
        task: task + "kill_signal = \"SIGINT\"\nkill_timeout = \"30s\"", memory: 256 + 25 * scale))

    try await until("PostgreSQL answers") {
      try await scratch.run("/bin/sh", ["-c", environment + "pg_isready"]).code == 0
    }
    try start(
      "pgbench -iq -s \(scale) && psql -c 'create table rows (id text)' && sync -f \(cluster.path(on: 0)) && : >acknowledged"
    )
    try await until("the tables are filled", within: 900) { Files.exists(scratch.folder + "/acknowledged") }

    try start("while :; do pgbench -n -c 2 -R \(100 + 5 * scale) -T 3600; sleep 0.1; done")
    try start(
      """
      while :; do
        echo 'insert into rows values (md5(random()::text)) returning id \\watch 0.005' | psql -Atq >>acknowledged
        sleep 0.1
      done
      """)
    try await expectNoLoss("at the start")
  }

  private func start(_ script: String) throws {
    let pid = try scratch.launch("/bin/sh", ["-c", environment + script]).pid
    scratch.atEnd { kill(-pid, SIGKILL) }
  }

  /// Waits until rows are acknowledged again.
  func expectNoLoss(_ moment: String) async throws {
    let file = scratch.folder + "/acknowledged"
    let before = try FileStatus.of(file).size
    try await until("rows are written \(moment)", within: 120) { try FileStatus.of(file).size > before + 500 }

    let outcome = try await scratch.shell(
      environment + """
        grep -xE '[0-9a-f]{32}' acknowledged | sort >expected; test -s expected
        psql -Atc 'select id from rows' | sort | comm -13 - expected | wc -l
        psql -Atc 'select sum(abalance) - (select coalesce(sum(delta), 0) from pgbench_history) from pgbench_accounts'
        """)
    try #require(outcome == "0\n0\n", "lost rows, and the error of the balances, \(moment)")
  }
}

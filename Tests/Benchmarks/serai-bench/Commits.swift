import Codec
import Glibc
import HTTP
import Linux

/// Writes that are on a majority's disks when they are answered, beside etcd's on the same disk in the same minutes.
///
/// Serai sets variables over HTTP, which it also encrypts; etcd puts keys through its JSON gateway and through gRPC. Values have
/// 256 bytes, and every client has one write in flight to the leader.
struct Commits {
  let place: Place
  private static let bytes = 256
  private static let connections = 16

  struct Outcome {
    var perSecond: Double
    /// Milliseconds.
    var p50: Double
    var p99: Double
    /// What the clients took of one core, in percent.
    var share: Double

    var text: String { "\(figure(perSecond))/s, \(figure(p50)) and \(figure(p99)) ms" }

    /// The turn whose rate is in the middle.
    static func median(_ turns: [Outcome]) -> Outcome { turns.sorted { $0.perSecond < $1.perSecond }[turns.count / 2] }
  }

  func rows() async throws -> [Row] {
    if let other = getenv("SERAI_BENCH_BESIDE") {
      try await compare(with: String(cString: other))
      return []
    }
    guard Files.exists(EtcdServers.program) else {
      throw Failure("etcd is needed to compare with: apt-get install etcd-server, or set SERAI_ETCD")
    }
    var rows: [Row] = []
    print("writes a second, 50th and 99th percentile of latency; clients' share of a core")
    for count in [1, 3] {
      let ours = try await CommitServers(place, count)
      defer { ours.stop() }
      let peer = try EtcdServers(place, count)
      defer { peer.stop() }
      let leader = try await ours.leader()
      let peerLeader = try await peer.leader()
      for clients in [1, 16, 64, 256] {
        // Single turns vary too much on a shared machine, so the rows of the table are medians.
        let isInTable: Bool = count == 3 && (clients == 1 || clients == 256)
        let turns = try (0..<(isInTable ? 3 : 1)).map { _ in
          (
            serai: try run("serai", clients, leader), gateway: try run("gateway", clients, peerLeader),
            grpc: try run("grpc", clients, peerLeader),
            floor: try outcome(of: "replicate", [place.folder, "\(count)", "\(clients)", "0.5", "\(Self.bytes)"])
          )
        }
        let (serai, gateway) = (Outcome.median(turns.map { $0.serai }), Outcome.median(turns.map { $0.gateway }))
        let (grpc, floor) = (Outcome.median(turns.map { $0.grpc }), Outcome.median(turns.map { $0.floor }))
        let what = "\(count) server\(count == 1 ? "" : "s"), \(clients) client\(clients == 1 ? "" : "s")"
        print("  \(what)")
        for (name, outcome) in [("serai", serai), ("etcd JSON", gateway), ("etcd gRPC", grpc), ("floor", floor)] {
          print("    \(name): \(outcome.text)  [\(figure(outcome.share)) %]")
        }
        fflush(nil)
        guard isInTable else { continue }
        rows.append(
          clients == 1
            ? Row(
              what: "latency of a variable write, \(what)", unit: "ms", peer: ("etcd", min(gateway.p50, grpc.p50)),
              floor: floor.p50, ours: serai.p50)
            : Row(
              what: "variable writes, \(what)", unit: "/s", peer: ("etcd", max(gateway.perSecond, grpc.perSecond)),
              floor: floor.perSecond, ours: serai.perSecond, isRate: true))
      }
    }
    // hashicorp/raft with clients in its own process, where a program for that is at hand.
    if let peer = getenv("SERAI_RAFT_PEER").map({ String(cString: $0) }) {
      print("  peer:\n" + (try Child.output(of: peer, ["-store", "bolt", "-n", "3000"])))
    }
    return rows
  }

  func run(_ mode: String, _ clients: Int, _ port: Int) throws -> Outcome {
    try outcome(
      of: "commits", [mode, "\(clients)", "\(min(clients, Self.connections))", "2", "\(Self.bytes)", "\(port)"])
  }

  private func outcome(of program: String, _ arguments: [String]) throws -> Outcome {
    let output = try Child.output(of: "\(place.programs)/\(program)", arguments)
    let words = output.split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
    guard words.count == 4 else { throw Failure("\(program) \(arguments.joined(separator: " ")) printed: \(output)") }
    return Outcome(perSecond: words[0], p50: words[1] / 1000, p99: words[2] / 1000, share: words[3])
  }
}

/// Servers of one cluster of the release build, without clients.
struct CommitServers {
  private let children: [Child]
  private let base: Int
  private let http = HTTPClient()

  /// - Parameter release: the folder of another build than the one that is measured.
  init(_ place: Place, _ count: Int, release: String? = nil) async throws {
    let base = 21_000 + Int(getpid()) % 9_000 + (release == nil ? 0 : 100)
    self.base = base
    let folder = "\(place.folder)/commits-\(count)" + (release == nil ? "" : "-other")
    try Files.makeDirectories(folder, permissions: 0o755)
    try Files.replace(
      "\(folder)/key", with: Array("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n".utf8), permissions: 0o600)
    var children: [Child] = []
    for number in 0..<count {
      let port = base + 10 * number
      let others = (0..<number).map { "\"127.0.0.1:\(base + 10 * $0 + 2)\"" }.joined(separator: ", ")
      let configuration = """
        name      = "s\(number)"
        data_dir  = "\(folder)/s\(number)"
        bind_addr = "127.0.0.1"
        ports {
          http = \(port)
          rpc  = \(port + 1)
          serf = \(port + 2)
        }
        limits {
          rpc_max_conns_per_client  = 0
          http_max_conns_per_client = 0
        }
        server {
          enabled            = true
          bootstrap_expect   = \(count)
          variables_key_file = "\(folder)/key"
          client_introduction { enforcement = "none" }
          server_join {
            retry_join     = [\(others)]
            retry_interval = "200ms"
          }
        }

        """
      try Files.replace("\(folder)/s\(number).hcl", with: Array(configuration.utf8), permissions: 0o644)
      let log = try FileDescriptor.open("\(folder)/s\(number).log", [.writeOnly, .create], permissions: 0o644)
      children.append(
        try Child(
          "\(release ?? place.release)/serai", ["agent", "-config", "\(folder)/s\(number).hcl", "-log-level", "WARN"],
          errors: log.number))
    }
    self.children = children
  }

  /// The port on which the leader takes HTTP; that for RPC is the next one.
  func leader() async throws -> Int {
    let deadline = Clock.monotonicNanoseconds + 60_000_000_000
    while Clock.monotonicNanoseconds < deadline {
      let request = HTTPClientRequest(url: "http://127.0.0.1:\(base)/v1/status/leader", timeout: .seconds(2))
      if let bytes = try? await http.request(request).bytes(),
        let address = try? JSON.decode(JSONValue.self, from: bytes).stringValue,
        let port = address.split(separator: ":").last.flatMap({ Int($0) })
      {
        return port - 1
      }
      Clock.sleep(nanoseconds: 20_000_000)
    }
    throw Failure("no server leads")
  }

  func stop() { for child in children { child.end(SIGTERM) } }
}

/// Servers of one etcd cluster.
struct EtcdServers {
  static let program: String = getenv("SERAI_ETCD").map { String(cString: $0) } ?? "/usr/bin/etcd"

  private let children: [Child]
  private let base: Int
  private let http = HTTPClient()

  init(_ place: Place, _ count: Int) throws {
    let base = 21_500 + Int(getpid()) % 9_000
    self.base = base
    let folder = "\(place.folder)/etcd-\(count)"
    try Files.makeDirectories(folder, permissions: 0o755)
    let cluster = (0..<count).map { "n\($0)=http://127.0.0.1:\(base + 10 * $0 + 1)" }.joined(separator: ",")
    var children: [Child] = []
    for number in 0..<count {
      let (client, peer) = ("http://127.0.0.1:\(base + 10 * number)", "http://127.0.0.1:\(base + 10 * number + 1)")
      let log = try FileDescriptor.open("\(folder)/n\(number).log", [.writeOnly, .create], permissions: 0o644)
      children.append(
        try Child(
          Self.program,
          [
            "--name", "n\(number)", "--data-dir", "\(folder)/n\(number)", "--listen-client-urls", client,
            "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", cluster, "--logger", "zap", "--log-level", "error",
          ], errors: log.number))
    }
    self.children = children
  }

  /// The port on which the leader takes clients.
  func leader() async throws -> Int {
    let deadline = Clock.monotonicNanoseconds + 60_000_000_000
    while Clock.monotonicNanoseconds < deadline {
      for number in children.indices {
        let request = HTTPClientRequest(
          method: .post, url: "http://127.0.0.1:\(base + 10 * number)/v3/maintenance/status", body: Array("{}".utf8),
          timeout: .seconds(2))
        if let bytes = try? await http.request(request).bytes(),
          let status = try? JSON.decode(JSONValue.self, from: bytes), let leader = status["leader"]?.stringValue,
          leader != "0", leader == status["header"]?["member_id"]?.stringValue
        {
          return base + 10 * number
        }
      }
      Clock.sleep(nanoseconds: 20_000_000)
    }
    throw Failure("no server of etcd leads")
  }

  func stop() { for child in children { child.end(SIGTERM) } }
}

import Async
import Codec
import Glibc
import Linux
import Model
import ServerConnection
import TLS
import Transport

/// The nodes of `cluster.py`, which sends one command a line and gets a line of JSON for each.
struct PlayedCluster {
  static let command = "-play-nodes"

  private typealias Offer = (node: PlayedNode, allocation: Identifier, name: String)

  private let clients: PlayedClients

  /// - Parameter folder: has the certificates of `serai tls`.
  init(count: Int, folder: String, servers: [String]) throws {
    var security = RPCSecurity(
      credentials: try TLSCredentials(
        authority: Files.read(folder + "/nomad-agent-ca.pem"),
        certificate: Files.read(folder + "/global-client-nomad.pem"),
        key: Files.read(folder + "/global-client-nomad-key.pem"), object: folder))
    security.serverName = RPCSecurity.serverName(in: "global")
    clients = try PlayedClients(count, servers: servers, cpu: 64_000, memoryMB: 131_072, security: security)
  }

  func run() async throws {
    try await clients.start()
    while let words = await BlockingPool.shared.run({ readLine() })?.split(separator: " ").map(String.init) {
      let numbers = words.compactMap { Int($0) }
      switch (words.first, numbers.count) {
      case ("running", 0): print(clients.running)
      case ("away", 0): print(await registered(besides: words[1]))
      case ("flip", 2): print(await flip(offers(words[1]), count: numbers[0], perSecond: numbers[1]))
      case ("churn", 1): print(await churn(offers(words[1]), count: numbers[0]))
      default: throw Failure("unknown command: \(words)")
      }
      fflush(nil)
    }
  }

  /// How many nodes are registered at another server than this one.
  private func registered(besides server: String) async -> Int {
    var count = 0
    for node in clients.nodes where await node.link.server ?? server != server { count += 1 }
    return count
  }

  private func offers(_ prefix: String) -> [Offer] {
    clients.nodes.flatMap { node in node.offers.filter { $1.hasPrefix(prefix) }.map { (node, $0, $1) } }.shuffled()
  }

  /// - Returns: for each change, the milliseconds until the last node that resolves its name has it; -1 after 30 s.
  private func flip(_ offers: [Offer], count: Int, perSecond: Int) async -> [Double] {
    var followers: [String: [PlayedNode]] = [:]
    for node in clients.nodes { for name in node.resolved { followers[name, default: []].append(node) } }
    let start = ContinuousClock.now
    return await withTaskGroup(of: Double.self) { group in
      for number in 0..<count {
        await sleep(for: start + .seconds(number) / perSecond - .now)
        let offer = offers[number % offers.count]
        group.addTask { [nodes = followers[offer.name] ?? []] in await Self.flip(offer, seenBy: nodes) }
      }
      return await group.reduce(into: []) { $0.append($1) }
    }
  }

  private static func flip(_ offer: Offer, seenBy nodes: [PlayedNode]) async -> Double {
    let began = Clock.monotonicNanoseconds
    var elapsed: Double { Double(Clock.monotonicNanoseconds - began) / 1e6 }
    let (output, topic) = ("changed at \(began)", CatalogTopic(.service, offer.name))
    offer.node.flipCheck(of: offer.allocation, output: output)
    for node in nodes {
      var reading = node.feed.lookUp([topic]).reading
      while reading?.topics[0].instances.contains(where: { $0.details.checks[0].output == output }) != true {
        if elapsed > 30_000 { return -1 }
        reading = try? await node.feed.read([topic], after: reading?.index ?? 0, wait: .seconds(5))
        if reading == nil { await sleep(for: .milliseconds(50)) }
      }
    }
    return nodes.isEmpty ? -1 : elapsed
  }

  /// Changes checks as fast as the servers take them.
  private func churn(_ offers: [Offer], count: Int) async -> Int {
    for first in stride(from: 0, to: count, by: 200) {
      let some = (first..<min(first + 200, count)).map { offers[$0 % offers.count] }
      for offer in some { offer.node.flipCheck(of: offer.allocation, output: "change \(first)") }
      while !some.allSatisfy({ $0.node.isConfirmed($0.allocation) }) { await sleep(for: .milliseconds(2)) }
    }
    return count
  }
}

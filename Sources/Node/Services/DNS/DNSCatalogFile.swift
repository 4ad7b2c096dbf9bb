internal import Async
internal import Codec
internal import Linux
package import Log
internal import Model
internal import ServerConnection
internal import Synchronization

/// Keeps what DNS is answered from on disk, for an agent that starts without servers and without a standby.
///
/// Changes are appended without a sync, each after its length and its digest. What follows a damaged one is ignored. The file is
/// written anew when it has doubled.
package final class DNSCatalogFile: Sendable {
  typealias Parts = [DNSCatalog.Part: CatalogContents]

  /// What has changed in one part.
  private struct Change: Record {
    var part: String = ""
    /// The services that `instances` replaces.
    var names: [String] = []
    var instances: [CatalogInstance] = []
    var nodes: [CatalogNode] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Part", &part)
      v.field(2, "Names", &names)
      v.field(3, "Instances", &instances)
      v.field(4, "Nodes", &nodes)
    }
  }

  private struct State {
    /// What the file has.
    var parts: Parts = [:]
    /// 0 for a file that cannot be appended to.
    var size: Int = 0
    /// Its size when it was last written anew.
    var compactSize: Int = 0
    var isStopped: Bool = false
  }

  private static let headerBytes: Int = 16
  private static let maximumBytes: Int = 256 << 20
  /// What a catalog that keeps changing writes on average.
  private static let bytesPerSecond: Int = 64 << 10

  private let path: String
  private let log: Logger
  private let state: Mutex<State> = Mutex(State())

  package init(directory: String, log: Logger) { (path, self.log) = (directory + "/dns-catalog", log) }

  /// Follows the server's catalog until it is cancelled.
  package func run(for server: DNSServer) async {
    guard let catalog = server.catalog else { return }
    catalog.live?.mirror(of: .knownServers).start()
    while !Task.isCancelled {
      let mark: Signal.Mark = server.changes.mark
      let written: Int? = await BlockingPool.shared.run { self.save(Self.parts(of: catalog)) }
      // The pause keeps writes to `bytesPerSecond`. After a failure it is longer, because a full disk says nothing when it has room.
      await sleep(for: .seconds(written.map { 1 + $0 / Self.bytesPerSecond } ?? 30))
      if written != nil { await server.changes.wait(after: mark, for: nil) }
    }
  }

  /// Writes for the last time. Blocks.
  package func stop(for server: DNSServer) {
    if let catalog = server.catalog { save(Self.parts(of: catalog)) }
    state.withLock { $0.isStopped = true }
  }

  private static func parts(of catalog: DNSCatalog) -> Parts {
    var parts: Parts = [:]
    for part in DNSCatalog.Part.allCases { parts[part] = catalog.lastKnown(part) }
    return parts
  }

  /// Blocks.
  func load() -> Parts {
    let bytes: [UInt8] = (try? Files.read(path, limit: Self.maximumBytes)) ?? []
    var rest: ArraySlice<UInt8> = bytes[...]
    var loaded: State = State()
    while let change = Self.takeChange(from: &rest) {
      guard let part = DNSCatalog.Part(rawValue: change.part) else { continue }
      if loaded.parts[part] == nil {
        loaded.parts[part] = CatalogContents()
        loaded.compactSize += bytes.count - rest.count - loaded.size
      }
      let services: [String: [CatalogInstance]] = Dictionary(grouping: change.instances) {
        $0.service.name.lowercased()
      }
      for name in change.names { loaded.parts[part]?.services[name] = services[name] }
      loaded.parts[part]?.nodes = change.nodes
      loaded.size = bytes.count - rest.count
    }
    if !rest.isEmpty { loaded.size = 0 }
    state.withLock { $0 = loaded }
    return loaded.parts
  }

  /// Blocks.
  /// - Returns: how many bytes were written; nil after a failure.
  @discardableResult func save(_ parts: Parts) -> Int? {
    state.withLock { state in
      if state.isStopped { return 0 }
      var bytes: [UInt8] = Self.changes(from: state.parts, to: parts)
      do throws(SystemError) {
        if bytes.isEmpty {
          // Nothing that DNS needs has changed.
        } else if state.size > 0, state.size + bytes.count <= 2 * state.compactSize + Self.bytesPerSecond {
          try FileDescriptor.open(path, [.writeOnly, .append, .noFollow]).writeAll(bytes)
          state.size += bytes.count
        } else {
          bytes = Self.changes(from: [:], to: parts)
          // Without the sync, a power cut could take the earlier contents too.
          try Files.replace(path, with: bytes, durable: state.size > 0)
          (state.size, state.compactSize) = (bytes.count, bytes.count)
        }
      } catch {
        log.debug("failed to keep the catalog on disk, retrying", ["error": "\(error)"])
        // It would hold room on a full disk.
        try? Files.remove(path + ".new")
        state = State()
        return nil
      }
      state.parts = parts
      return bytes.count
    }
  }

  private static func changes(from old: Parts, to new: Parts) -> [UInt8] {
    var bytes: [UInt8] = []
    for (part, contents) in new {
      let before: CatalogContents = old[part] ?? CatalogContents()
      var change: Change = Change(part: part.rawValue, nodes: contents.nodes.map(\.forDNS))
      change.names = before.services.keys.filter { contents.services[$0] == nil }
      for (name, instances) in contents.services where instances != before.services[name] {
        let needed: [CatalogInstance] = instances.map(\.forDNS)
        if needed == (before.services[name] ?? []).map(\.forDNS) { continue }
        change.names.append(name)
        change.instances += needed
      }
      if old[part] != nil, change.names.isEmpty, change.nodes == before.nodes.map(\.forDNS) { continue }
      let body: [UInt8] = Binary.encode(change)
      for number in [UInt64(body.count), XXHash64.hash(body)] {
        bytes += withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) }
      }
      bytes += body
    }
    return bytes
  }

  private static func takeChange(from rest: inout ArraySlice<UInt8>) -> Change? {
    func number(_ bytes: ArraySlice<UInt8>) -> UInt64 { bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) } }
    guard rest.count >= headerBytes, number(rest) <= UInt64(rest.count - headerBytes) else { return nil }
    let body: [UInt8] = Array(rest.dropFirst(headerBytes).prefix(Int(number(rest))))
    guard XXHash64.hash(body) == number(rest.dropFirst(8)), let change = try? Binary.decode(Change.self, from: body)
    else { return nil }
    rest = rest.dropFirst(headerBytes + body.count)
    return change
  }
}

extension CatalogNode {
  fileprivate var forDNS: CatalogNode {
    var node: CatalogNode = CatalogNode()
    (node.name, node.address, node.datacenter) = (name, address, datacenter)
    return node
  }
}

extension CatalogInstance {
  /// Without what DNS does not show, such as the metadata and check output of other nodes' jobs.
  fileprivate var forDNS: CatalogInstance {
    var (instance, kept, check): (CatalogInstance, CatalogDetails, CatalogCheck) = (.init(), .init(), .init())
    check.status = details.status.rawValue
    (kept.passingWeight, kept.warningWeight, kept.checks) = (details.passingWeight, details.warningWeight, [check])
    (instance.node, instance.service.name, instance.service.tags) = (node.forDNS, service.name, service.tags)
    (instance.service.address, instance.service.port, instance.service.catalog) = (service.address, service.port, kept)
    return instance
  }
}

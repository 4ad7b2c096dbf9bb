internal import Async
internal import Codec
internal import Linux
internal import Locks
package import Log
internal import Model

/// Keeps what DNS is answered from on disk, for an agent that starts without servers and without a standby.
///
/// Changes are appended without a sync, each after its length and its digest. What follows a damaged one is ignored. The file is
/// written anew when it has doubled.
package final class DNSCatalogFile: Sendable {
  typealias Parts = DNSCatalog.Parts
  /// A topic with all its records, or without any if it is no longer followed.
  private typealias Change = CatalogMessage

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
    while !Task.isCancelled {
      let mark: Signal.Mark = server.changes.mark
      let written: Int? = await BlockingPool.shared.run { self.save(catalog.parts) }
      // The pause keeps writes to `bytesPerSecond`. After a failure it is longer, because a full disk says nothing when it has room.
      await sleep(for: .seconds(written.map { 1 + $0 / Self.bytesPerSecond } ?? 30))
      if written != nil { await server.changes.wait(after: mark, for: nil) }
    }
  }

  /// Writes for the last time. Blocks.
  package func stop(for server: DNSServer) {
    if let catalog = server.catalog { save(catalog.parts) }
    state.withLock { $0.isStopped = true }
  }

  /// Blocks.
  func load() -> Parts {
    let bytes: [UInt8] = (try? Files.read(path, limit: Self.maximumBytes)) ?? []
    var rest: ArraySlice<UInt8> = bytes[...]
    var loaded: State = State()
    var sizes: [CatalogTopic: Int] = [:]
    while let change = Self.takeChange(from: &rest) {
      let size: Int = bytes.count - rest.count - loaded.size
      loaded.size += size
      guard let topic = CatalogTopic(parsing: change.topic) else { continue }
      (loaded.parts[topic], sizes[topic]) = (change.records, change.records == nil ? nil : size)
    }
    loaded.compactSize = sizes.values.reduce(0, +)
    if !rest.isEmpty { loaded.size = 0 }
    state.withLock { $0 = loaded }
    return loaded.parts
  }

  /// Blocks.
  /// - Returns: how many bytes were written; nil after a failure.
  @discardableResult func save(_ parts: Parts) -> Int? {
    var failure: SystemError?
    defer { if let failure { log.debug("failed to keep the catalog on disk, retrying", ["error": "\(failure)"]) } }

    return state.withLock { state in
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
        failure = error
        state = State()
        return nil
      }
      state.parts = parts
      return bytes.count
    }
  }

  private static func changes(from old: Parts, to new: Parts) -> [UInt8] {
    var bytes: [UInt8] = []
    for topic in new.keys + old.keys.filter({ new[$0] == nil }) where old[topic] != new[topic] {
      var change: Change = Change()
      (change.topic, change.records) = (topic.description, new[topic]?.forDNS)
      if change.records == old[topic]?.forDNS { continue }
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

extension CatalogRecords {
  fileprivate var forDNS: CatalogRecords {
    var records: CatalogRecords = CatalogRecords()
    (records.instances, records.nodes) = (instances.map(\.forDNS), nodes.map(\.forDNS))
    return records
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

    // A network policy shows an allocation the instances of its own namespace.
    instance.namespace = namespace
    return instance
  }
}

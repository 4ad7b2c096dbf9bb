internal import CNIPlugins
internal import Codec
internal import Linux
internal import Locks
internal import Net

/// What is needed to check an attachment and to undo it. It is stored before anything is made.
struct AttachmentRecord: Equatable, Sendable {
  var request: AttachmentRequest
  /// The ports that were asked for, where `request` has fewer because of `HostListeners`; otherwise empty.
  var askedPorts: [PortMapping] = []
  /// False while it is being made or removed.
  var isComplete: Bool = false
  var namespaceInode: UInt64 = 0
  var endpoint: BridgeEndpoint?
  /// The configuration at the time of ADD, which DEL must get even if the file has changed since.
  var list: NetworkList?
  /// The indexes of the plugins in `list` that are owed a DEL.
  var addedPlugins: [Int] = []
  var result: JSONValue?
  /// Whether the reconciler has written `ipMasq` rules, of which another project's `bridge` plugin knows nothing.
  var hasRestoredMasquerading: Bool = false

  var id: String { request.id }

  init(_ request: AttachmentRequest) {
    self.request = request
    // They are not stored: a connection that is mended under its tasks does without what has been taken meanwhile.
    self.request.ownAddresses = []
  }

  init(id: String, _ value: ConfigValue) throws(CNIError) {
    let network = try value["network"].string()
    let isBridge = try value["mode"].string() == "bridge"
    let mode: NetworkMode = network.map(NetworkMode.cni) ?? (isBridge ? .bridge : .none)
    request = AttachmentRequest(id: id, mode: mode)
    request.ports = try value["ports"].map(PortMapping.init)
    askedPorts = try value["askedPorts"].map(PortMapping.init)
    request.addresses = try value["requested"].strings().compactMap { IPAddress($0) }
    request.tenant = value["tenant"].json.stringValue ?? ""
    for (key, text) in value["arguments"].json.objectValue?.members ?? [] { request.arguments[key] = text.stringValue }
    request.isIsolated = try value["isolated"].bool() ?? false
    isComplete = try value["complete"].bool() ?? false
    namespaceInode = UInt64(try value["inode"].integer(in: 0...Int.max) ?? 0)
    if let bridge = try value["bridge"].string() {
      endpoint = BridgeEndpoint(
        bridge: bridge, address: try value["address"].network(),
        addressIPv6: value["addressIPv6"].isPresent ? try value["addressIPv6"].network() : nil)
    }
    list = value["list"].isPresent ? try NetworkList(value["list"]) : nil
    addedPlugins = try value["added"].map { index throws(CNIError) in try index.integer(in: 0...Int.max) ?? 0 }
    result = value.json["result"]
    hasRestoredMasquerading = try value["masquerading"].bool() ?? false
  }

  var json: JSONValue {
    var network: String?
    if case .cni(let name) = request.mode { network = name }
    var arguments = JSONObject()
    for (key, text) in request.arguments { arguments[key] = .string(text) }
    let mode: String = request.mode == .bridge ? "bridge" : network == nil ? "none" : "cni"
    return .members([
      "mode": .string(mode), "network": .text(network), "ports": .list(request.ports.map(\.json)),
      "tenant": .string(request.tenant), "arguments": .object(arguments), "complete": .bool(isComplete),
      "inode": .number(namespaceInode), "bridge": .text(endpoint?.bridge), "address": .text(endpoint?.address),
      "addressIPv6": .text(endpoint?.addressIPv6), "list": list?.json,
      "added": .list(addedPlugins.map { .int(Int64($0)) }), "result": result,
      "masquerading": .bool(hasRestoredMasquerading), "askedPorts": .list(askedPorts.map(\.json)),
      "isolated": .bool(request.isIsolated),
      "requested": .list(request.addresses.map { .string("\($0)") }),
    ])
  }

  func attachment(namespacePath: String) -> Attachment {
    let parsed = result.flatMap { try? CNIResult(ConfigValue($0)) } ?? CNIResult()
    let addresses: [IPAddress] = (endpoint?.addresses ?? parsed.containerAddresses(preferring: containerInterface)).map(
      \.address)
    let index = parsed.addresses.first { $0.address.address == addresses.first }?.interface
    let name = index.flatMap { parsed.interfaces.indices.contains($0) ? parsed.interfaces[$0].name : nil }
    return Attachment(
      id: id, namespacePath: namespacePath, interfaceName: name ?? (request.mode == .none ? "lo" : containerInterface),
      address: addresses.first { !$0.isIPv6 }, addressIPv6: addresses.first(where: \.isIPv6), dns: parsed.dns,
      sharedPorts: Set(askedPorts.filter { !request.ports.contains($0) }.map(\.hostPort)).sorted())
  }
}

/// An agent's records: a file for each, read once.
///
/// Every change appends a line, and the last whole line counts. Replacing the file would make ext4 write it out first.
final class AttachmentStore: Sendable {
  private let directory: String
  private let cache: Mutex<[String: AttachmentRecord]?> = Mutex(nil)

  init(directory: String) { self.directory = directory }

  var all: [AttachmentRecord] { get throws { try withRecords { Array($0.values) }.sorted { $0.id < $1.id } } }

  /// The IPv4 addresses on the built-in bridge.
  var addresses: Set<IPAddress> {
    get throws { try withRecords { Set($0.values.compactMap { $0.endpoint?.address.address }) } }
  }

  func record(at address: IPAddress) throws -> AttachmentRecord? {
    try withRecords { $0.values.first { $0.endpoint?.addresses.contains { $0.address == address } == true } }
  }

  func record(_ id: String) throws -> AttachmentRecord? { try withRecords { $0[id] } }

  /// Only the records of CNI networks are synced to disk: the others describe nothing that outlives a reboot.
  func save(_ record: AttachmentRecord, durable: Bool = true) throws {
    let isNew = try withRecords { $0.updateValue(record, forKey: record.id) == nil }
    if isNew { try Files.makeDirectories(directory, permissions: 0o700) }
    let file = try FileDescriptor.open(path(record.id), [.writeOnly, .create, .append, .noFollow])
    try file.writeAll([UInt8(ascii: "\n")] + JSON.encode(record.json))
    guard durable, record.list != nil else { return }
    try file.synchronizeData()
    if !record.isComplete { try FileDescriptor.open(directory, .directory).synchronize() }
  }

  /// Changes a record in memory only.
  func markIncomplete(_ id: String) throws { try withRecords { $0[id]?.isComplete = false } }

  func remove(_ id: String) throws {
    if Files.exists(path(id)) { try Files.remove(path(id)) }
    try withRecords { $0[id] = nil }
  }

  private func path(_ id: String) -> String { "\(directory)/\(id)" }

  private func withRecords<Value: Sendable>(_ body: (inout [String: AttachmentRecord]) -> Value) throws -> Value {
    try cache.withLock { cache in
      var records = try cache.take() ?? load()
      defer { cache = records }
      return body(&records)
    }
  }

  private func load() throws -> [String: AttachmentRecord] {
    guard Files.exists(directory) else { return [:] }
    var records: [String: AttachmentRecord] = [:]
    for id in try FileDescriptor.open(directory, .directory).entries().map(\.name) where isValidIdentifier(id) {
      let versions = try Files.read(path(id)).split(separator: UInt8(ascii: "\n")).reversed().lazy.compactMap { line in
        try? AttachmentRecord(id: id, ConfigValue(parsing: Array(line), name: "a record"))
      }
      // Of a damaged record only the ID is known, which is enough to find its namespace, link and rules.
      records[id] = versions.first ?? AttachmentRecord(AttachmentRequest(id: id, mode: .bridge))
    }
    return records
  }
}

internal import Codec
internal import Linux

/// One message between an agent and a DNS standby. The standby outlives an upgrade, so tags are for ever.
struct StandbyMessage: Record {
  enum Kind: String {
    /// Comes with the listener's UDP and TCP sockets, and under a network policy with a file that holds its `EgressSettings`.
    case listener
    /// The listener is closed.
    case release
    /// Comes with a file that holds a `DNSCatalog.Snapshot`.
    case catalog
    /// Comes with a file that holds the `StandbyAliases` of a listener under a network policy.
    case aliases
  }

  var kind: String = ""
  /// The listener's attachment, or `DNSServer.host`.
  var id: String = ""
  /// Tells the listener from an earlier one of that id: its namespace's inode, or its address on the host.
  var place: String = ""
  /// Its network namespace, under a network policy.
  var path: String = ""
  /// How long its tasks wait for an answer.
  var timeoutSeconds: Int?
  /// See `DNSListening.localNames`.
  var localNames: [String: String] = [:]

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Kind", &kind)
    v.field(2, "ID", &id)
    v.field(3, "Place", &place)
    // 4 is retired.
    v.field(5, "Path", &path)
    v.field(6, "TimeoutSeconds", &timeoutSeconds)
    v.field(7, "LocalNames", &localNames)
  }
}

/// See `EgressGate.aliases`.
struct StandbyAliases: Record {
  var all: [ResolvedNames.Alias] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "All", &all) }
}

/// A listener as it goes from one process to another.
struct DNSListening: Sendable {
  var place: String
  let datagrams: DNSSocket
  let connections: DNSSocket
  var gating: DNSGating?
  /// The shortest time that one of its tasks waits for an answer.
  var timeoutSeconds: Int?
  /// The group's names in `/etc/hosts` with their addresses, for programs that ask only DNS, such as nginx's `resolver`.
  var localNames: [String: String] = [:]
}

/// The network policy of a listener.
struct DNSGating: Sendable {
  let gate: EgressGate
  /// Of the listener's network namespace.
  let path: String
  /// Of the gate's settings.
  let version: Int
}

extension OpenFile {
  /// A file in memory that holds a record.
  static func holding(_ record: some Record, named name: String) throws(SystemError) -> OpenFile {
    let file: OpenFile = OpenFile(try FileDescriptor.memory(name: name))
    try file.descriptor.writeAll(Binary.encode(record))
    return file
  }

  fileprivate func record<Value: Record>(_ type: Value.Type) -> Value? {
    try? Binary.decode(type, from: descriptor.read(upTo: Int(clamping: descriptor.status().size), at: 0))
  }
}

extension DNSListening {
  /// Listens in the calling thread's namespace.
  init(address: String, port: Int, place: String) throws(SystemError) {
    self.init(
      place: place, datagrams: try DNSSocket(listeningOn: address, port: port, isStream: false),
      connections: try DNSSocket(listeningOn: address, port: port, isStream: true))
  }
}

/// All that it takes to go on answering.
struct DNSHandover: Sendable {
  /// By id.
  var listeners: [String: DNSListening] = [:]
  var catalogFile: OpenFile?
  /// In what a peer is known to have: the `EgressGate.aliasVersion` that it got, by listener.
  var aliasVersions: [String: Int] = [:]

  var snapshot: DNSCatalog.Snapshot? { catalogFile?.record(DNSCatalog.Snapshot.self) }

  /// Takes in one message, if one comes in time. Returns false when the peer has closed or stays silent.
  mutating func receive(from socket: borrowing UnixSocket, timeoutMilliseconds: Int32) -> Bool {
    guard (try? poll(socket.descriptor, .readable, timeoutMilliseconds: timeoutMilliseconds))?.isEmpty == false,
      let received = try? socket.receive(capacity: 1 << 16, blocking: false), !received.bytes.isEmpty
    else { return false }
    let message: StandbyMessage = (try? Binary.decode(StandbyMessage.self, from: received.bytes)) ?? StandbyMessage()
    let numbers: [Int32] = received.descriptors
    switch (StandbyMessage.Kind(rawValue: message.kind), numbers.count) {
    case (.listener, 2), (.listener, 3):
      listeners[message.id] = DNSListening(
        place: message.place, datagrams: DNSSocket(adopting: numbers[0]),
        connections: DNSSocket(adopting: numbers[1]), timeoutSeconds: message.timeoutSeconds,
        localNames: message.localNames)
      guard numbers.count == 3 else { break }
      // Settings that cannot be read allow nothing.
      let settings: EgressSettings? = OpenFile(FileDescriptor(adopting: numbers[2])).record(EgressSettings.self)
      let gate: EgressGate = EgressGate(settings ?? EgressSettings(), feed: nil, catalog: nil)
      gate.add(network: message.id, at: message.path)
      listeners[message.id]?.gating = DNSGating(gate: gate, path: message.path, version: 0)
    case (.release, 0): listeners[message.id] = nil
    case (.catalog, 1): catalogFile = OpenFile(FileDescriptor(adopting: numbers[0]))
    case (.aliases, 1):
      let aliases: StandbyAliases? = OpenFile(FileDescriptor(adopting: numbers[0])).record(StandbyAliases.self)
      listeners[message.id]?.gating?.gate.restore(aliases: aliases?.all ?? [])
    default: for number in numbers { _ = FileDescriptor(adopting: number) }
    }
    return true
  }

  /// Sends a peer what it lacks of this.
  /// - Parameter known: what the peer has; it is kept current, also when a message cannot be sent.
  func send(over socket: borrowing UnixSocket, known: inout DNSHandover) throws(SystemError) {
    if let file = catalogFile, file !== known.catalogFile {
      try Self.send(.catalog, StandbyMessage(), [file.descriptor.number], over: socket)
      known.catalogFile = file
    }
    for id in known.listeners.keys where listeners[id] == nil {
      try Self.send(.release, StandbyMessage(id: id), [], over: socket)
      known.listeners[id] = nil
      known.aliasVersions[id] = nil
    }
    for (id, listener) in listeners
    where known.listeners[id]?.datagrams !== listener.datagrams
      || known.listeners[id]?.timeoutSeconds != listener.timeoutSeconds
      || known.listeners[id]?.gating?.version != listener.gating?.version
    {
      var files: [OpenFile] = []
      if let gate = listener.gating?.gate { files = [try OpenFile.holding(gate.settings, named: "serai-egress")] }
      defer { withExtendedLifetime(files) {} }
      try Self.send(
        .listener,
        StandbyMessage(
          id: id, place: listener.place, path: listener.gating?.path ?? "",
          timeoutSeconds: listener.timeoutSeconds, localNames: listener.localNames),
        [listener.datagrams.number, listener.connections.number] + files.map { $0.descriptor.number }, over: socket)
      known.listeners[id] = listener
      // The peer has made a new gate.
      known.aliasVersions[id] = nil
    }
    try sendAliases(over: socket, known: &known)
  }

  private func sendAliases(over socket: borrowing UnixSocket, known: inout DNSHandover) throws(SystemError) {
    for (id, listener) in listeners {
      guard let gate = listener.gating?.gate else { continue }
      let version: Int = gate.aliasVersion
      if version == known.aliasVersions[id, default: 0] { continue }

      let file: OpenFile = try .holding(StandbyAliases(all: gate.aliases), named: "serai-aliases")
      defer { withExtendedLifetime(file) {} }
      try Self.send(.aliases, StandbyMessage(id: id), [file.descriptor.number], over: socket)
      known.aliasVersions[id] = version
    }
  }

  private static func send(
    _ kind: StandbyMessage.Kind, _ message: StandbyMessage, _ descriptors: [Int32],
    over socket: borrowing UnixSocket
  ) throws(SystemError) {
    var message: StandbyMessage = message
    message.kind = kind.rawValue
    _ = try poll(socket.descriptor, .writable, timeoutMilliseconds: 2000)
    guard try socket.send(Binary.encode(message), descriptors: descriptors, blocking: false) else {
      throw SystemError("send", "a DNS listener", .timedOut, advice: "the other process does not read")
    }
  }
}

internal import Linux
internal import Net

/// The addresses in use in one network: a file for each, named after it, that holds the container ID and interface name.
///
/// The layout and the lock are those of the reference plugin, so either can take over from the other.
struct LeaseStore {
  let directory: String

  var exists: Bool { Files.exists(directory) }

  func locked<Value>(_ body: () throws -> Value) throws -> Value {
    try Files.makeDirectories(directory)
    return try withFileLock(directory + "/lock", body)
  }

  /// Leases from before interface names were stored have an empty one.
  func leases() throws -> [IPAddress: AttachmentKey] {
    var leases: [IPAddress: AttachmentKey] = [:]
    for entry in try FileDescriptor.open(directory, .directory).entries() {
      guard let address = IPAddress(entry.name) else { continue }
      let words = try Files.readText("\(directory)/\(entry.name)").split(whereSeparator: \.isWhitespace).map(
        String.init)
      // A power cut can leave the file without its content. Its owner ended with the host.
      guard let owner = words.first, !owner.hasPrefix("\0") else { continue }
      leases[address] = AttachmentKey(containerID: owner, interfaceName: words.dropFirst().first ?? "")
    }
    return leases
  }

  /// The file appears with its content or not at all, so a killed plugin cannot leave a lease without an owner.
  func reserve(_ address: IPAddress, for key: AttachmentKey) throws {
    let temporary = directory + "/lease.new"
    try write("\(key.containerID)\r\n\(key.interfaceName)", to: temporary)
    try Files.rename(temporary, to: "\(directory)/\(address)")
  }

  func release(_ address: IPAddress) throws { try Files.remove("\(directory)/\(address)") }

  func lastReserved(pool: Int) -> IPAddress? {
    (try? Files.readText("\(directory)/last_reserved_ip.\(pool)")).flatMap { IPAddress($0) }
  }

  func setLastReserved(_ address: IPAddress, pool: Int) throws {
    // Overwritten in place: ext4 flushes a file to disk that was truncated to nothing or renamed over another.
    let file = try FileDescriptor.open("\(directory)/last_reserved_ip.\(pool)", [.writeOnly, .create, .noFollow])
    try file.writeAll(Array(address.description.utf8))
    try file.truncate(to: Int64(address.description.utf8.count))
  }

  private func write(_ text: String, to path: String) throws {
    try FileDescriptor.open(path, [.writeOnly, .create, .truncate, .noFollow]).writeAll(Array(text.utf8))
  }
}

extension AttachmentKey {
  /// Whether a lease with this key belongs to `attachment`.
  func belongs(to attachment: AttachmentKey) -> Bool {
    containerID == attachment.containerID && (interfaceName.isEmpty || interfaceName == attachment.interfaceName)
  }
}

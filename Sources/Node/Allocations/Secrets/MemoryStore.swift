package import Codec
internal import Drivers
internal import Linux
package import Log
package import Workload

/// Keeps tokens and secrets for the next agent without writing them to a disk: in files on a tmpfs of the host that only the
/// agent's user can read.
package struct MemoryStore: Sendable {
  /// What a value belongs to.
  package struct Key: Sendable {
    fileprivate let file: String
    /// Where a listing has found it.
    fileprivate let directory: String?

    package init(allocation: Identifier, task: String, purpose: String) {
      self.init(file: "\(allocation).\(String(XXHash64.hash(Array(task.utf8)), radix: 16)).\(purpose)")
    }

    fileprivate init(file: String, directory: String? = nil) {
      self.file = file
      self.directory = directory
    }

    package var allocation: Identifier? { Identifier(file.prefix { $0 != "." }) }
    package var purpose: Substring { file.split(separator: ".").last ?? "" }
  }

  package let log: Logger

  package init(log: Logger) { self.log = log }

  /// If that fails, the next agent fetches the value anew.
  package func save(_ value: some Record, as key: Key) {
    do throws(SystemError) { try write(value, as: key) } catch { warn(of: error) }
  }

  /// `save` for a caller that holds a lock, and passes a failure to `warn` after releasing it.
  func write(_ value: some Record, as key: Key) throws(SystemError) {
    let directory = try FileDescriptor.open(HostMemory.secrets.path(holding: key.file), [.readOnly, .directory])
    let file = try directory.open(beneath: key.file + ".new", [.writeOnly, .create, .truncate], permissions: 0o600)
    try file.writeAll(Binary.encode(value))
    try directory.rename(key.file + ".new", to: key.file)
  }

  func warn(of failure: any Error) {
    log.warn("failed to keep a secret for the next agent, ignoring", ["error": "\(failure)"])
  }

  /// Nil if nothing usable is stored.
  package func load<Value: Record>(_ type: Value.Type, _ key: Key) -> Value? {
    // Not lazily: `first` would read the file twice, and trap if it had been removed in between.
    let directories: [String] = key.directory.map { [$0] } ?? HostMemory.secrets.paths
    return directories.compactMap { try? Binary.decode(type, from: Files.read($0 + "/" + key.file)) }.first
  }

  /// What all agents of this host and user keep.
  package var keys: [Key] {
    HostMemory.secrets.paths.flatMap { directory in
      let entries = try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()
      return (entries ?? []).map { Key(file: $0.name, directory: directory) }
    }
  }

  package func remove(_ key: Key) {
    // Most tasks have stored nothing.
    for directory in HostMemory.secrets.paths { try? Files.remove(directory + "/" + key.file) }
  }
}

extension HookContext {
  package nonisolated var memory: MemoryStore { MemoryStore(log: log) }
}

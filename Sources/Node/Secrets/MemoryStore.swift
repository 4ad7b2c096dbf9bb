package import Codec
package import Hooks
internal import Linux
package import Log
internal import Workload

/// Keeps tokens and secrets for the next agent without writing them to a disk: in files on a tmpfs of the host that only the
/// agent's user can read.
package struct MemoryStore: Sendable {
  /// What a value belongs to.
  package struct Key: Sendable {
    fileprivate let file: String

    package init(allocation: Identifier, task: String, purpose: String) {
      self.init(file: "\(allocation).\(String(XXHash64.hash(Array(task.utf8)), radix: 16)).\(purpose)")
    }

    fileprivate init(file: String) { self.file = file }

    package var allocation: Identifier? { Identifier(file.prefix { $0 != "." }) }
    package var purpose: Substring { file.split(separator: ".").last ?? "" }
  }

  package let log: Logger

  package init(log: Logger) { self.log = log }

  private static let memory: HostMemory = HostMemory("secrets", permissions: 0o700)

  /// If that fails, the next agent fetches the value anew.
  package func save(_ value: some Record, as key: Key) {
    do throws(SystemError) {
      let directory = try Self.memory.open(creating: true)
      let file = try directory.open(beneath: key.file + ".new", [.writeOnly, .create, .truncate], permissions: 0o600)
      try file.writeAll(Binary.encode(value))
      try directory.rename(key.file + ".new", to: key.file)
    } catch {
      log.warn("failed to keep a secret for the next agent, ignoring", ["error": "\(error)"])
    }
  }

  /// Nil if nothing usable is stored.
  package func load<Value: Record>(_ type: Value.Type, _ key: Key) -> Value? {
    try? Binary.decode(type, from: try Self.memory.open(creating: false).open(beneath: key.file, [.readOnly]).readAll())
  }

  /// What all agents of this host and user keep.
  package var keys: [Key] { ((try? Self.memory.open(creating: false).entries()) ?? []).map { Key(file: $0.name) } }

  package func remove(_ key: Key) {
    // Most tasks have stored nothing.
    try? Self.memory.open(creating: false).remove(key.file)
  }
}

extension HookContext {
  package nonisolated var memory: MemoryStore { MemoryStore(log: log) }
}

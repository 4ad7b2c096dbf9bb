internal import Codec
internal import Linux

/// Keeps the inventory across restarts of the plugin and the agent.
final class HealthFile {
  static let name: String = "health.json"

  private let path: String?
  private let warnings: Warnings
  private var written: Inventory.Snapshot?

  init(directory: String?, warnings: Warnings) {
    path = directory.map { "\($0)/\(Self.name)" }
    self.warnings = warnings
  }

  func load() -> Inventory.Snapshot? {
    guard let path, Files.exists(path) else { return nil }
    do {
      written = try JSON.decode(Inventory.Snapshot.self, from: Files.read(path))
    } catch {
      warnings.say("ignoring \(path), so earlier XID errors are forgotten: \(error)")
    }
    return written
  }

  /// Nothing is synced, because a reboot resets the GPUs. A write that fails is repeated by the next call.
  func save(_ snapshot: Inventory.Snapshot) {
    guard let path, snapshot != written else { return }
    do throws(SystemError) {
      try Files.makeDirectories(Files.parent(of: path), permissions: 0o700)
      try Files.replace(path, with: JSON.encode(snapshot))
      written = snapshot
    } catch {
      warnings.say("a restart of the agent will forget XID errors: \(error)")
    }
  }
}

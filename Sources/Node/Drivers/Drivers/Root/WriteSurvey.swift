internal import Isolation
internal import Linux
internal import Locks

/// Finds out whether a user could change anything in a directory of the host. A start waits for the answer, so a large directory
/// counts as writable.
final class WriteSurvey: Sendable {
  private static let mostNames: Int = 5000
  private static let mostLevels: Int = 64

  /// They are not searched again.
  private let largeDirectories: Mutex<Set<String>> = .init([])

  /// Blocks.
  func mayWrite(_ user: Account, in path: String) -> Bool {
    if largeDirectories.withLock({ $0.contains(path) }) { return true }

    var namesLeft = Self.mostNames
    defer { if namesLeft < 0 { largeDirectories.withLock { _ = $0.insert(path) } } }

    do throws(SystemError) {
      let directory = try FileDescriptor.open(path, [.path, .directory])
      return try Self.mayWrite(user, to: ExactPath("."), in: directory, level: 0, namesLeft: &namesLeft)
    } catch {
      // It has a mount below it, or the host is changing it.
      return true
    }
  }

  private static func mayWrite(
    _ user: Account, to name: ExactPath, in parent: borrowing FileDescriptor, level: Int, namesLeft: inout Int
  ) throws(SystemError) -> Bool {
    let status = try parent.status(of: name)
    guard status.kind == .regular || status.kind == .directory else { return false }
    if user.mayHave(.write, to: name, in: parent, status: status) { return true }
    guard status.kind == .directory else { return false }

    let directory = try parent.open(
      beneath: name, [.readOnly, .directory], resolve: [.beneath, .noSymlinks, .noCrossDevice])
    let entries = try directory.entries(limit: namesLeft + 1)
    namesLeft -= entries.count
    if namesLeft < 0 || level == mostLevels { return true }

    for entry in entries where entry.kind != .symbolicLink {
      if try mayWrite(user, to: entry.exactName, in: directory, level: level + 1, namesLeft: &namesLeft) { return true }
    }
    return false
  }
}

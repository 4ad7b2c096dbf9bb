public import Linux

/// Whether the exit statuses that a supervisor has recorded still count after the next boot.
///
/// By default they do not: a shutdown may have signalled the tasks, and a power cut may have lost what they wrote. They do if the
/// supervisor has ended in order, and no agent has interrupted tasks behind its back.
public struct BootEnd: Sendable {
  private enum Note: String {
    case orderly, interrupted
  }

  private let path: String

  /// Of the supervisor with this runtime directory.
  public init(runtimeDirectory: String) { path = runtimeDirectory + "/end" }

  /// An agent is about to stop the tasks for a shutdown. It may not live to store that their work was cut short. Blocks.
  public func noteInterruption() throws(SystemError) {
    // Without the directory no supervisor has ever run.
    guard Files.exists(Files.parent(of: path)) else { return }
    try Files.replace(path, with: Array(Note.interrupted.rawValue.utf8))
  }

  /// The supervisor ends, and has recorded a status only for the tasks that ended by themselves.
  func noteOrderlyEnd() throws(SystemError) {
    if Files.exists(path) { return }
    try Files.replace(path, with: Array(Note.orderly.rawValue.utf8))
  }

  /// For a new supervisor: whether the one before it ended in order. An interruption is remembered until the next boot.
  func takeOrderlyEnd(isSameBoot: Bool) throws(SystemError) -> Bool {
    guard let text = try? Files.readText(path) else { return false }

    let note: Note? = .init(rawValue: text)
    if !isSameBoot || note == .orderly { try Files.remove(path) }
    return note == .orderly
  }
}

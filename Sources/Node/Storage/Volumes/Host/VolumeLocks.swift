internal import Async
internal import Locks
internal import Workload

/// The host volumes that are being exported or imported, by name.
final class VolumeLocks: Sendable {
  /// Whether tasks that mount the volume have to wait with their start.
  private let locks: Mutex<[String: Bool]> = .init([:])
  private let changed: Signal = .init()

  private static let refusal: ClientError = .init(.conflict, "it is being exported or imported: try again afterwards")

  func lock(_ name: String, delayingStarts: Bool) throws(ClientError) {
    try locks.withLock { locks throws(ClientError) in
      guard locks[name] == nil else { throw Self.refusal }
      locks[name] = delayingStarts
    }
  }

  func delayStarts(_ name: String) { set(name, to: true) }

  /// Does nothing if the volume has been unlocked meanwhile.
  func allowStarts(_ name: String) {
    locks.withLock { if $0[name] != nil { $0[name] = false } }
    changed.notify()
  }

  func unlock(_ name: String) { set(name, to: nil) }

  func requireUnlocked(_ name: String) throws(ClientError) {
    guard locks.withLock({ $0[name] == nil }) else { throw Self.refusal }
  }

  func delaysStarts(_ name: String) -> Bool { locks.withLock { $0[name] == true } }

  /// False if the task was cancelled first.
  func waitForStart(_ name: String) async -> Bool { await changed.wait { !delaysStarts(name) } }

  private func set(_ name: String, to value: Bool?) {
    locks.withLock { $0[name] = value }
    changed.notify()
  }
}

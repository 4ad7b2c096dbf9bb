internal import Glibc
internal import HTTP
internal import Linux

/// A child and its descendants, also after their parents have ended. A process group would cost them the terminal.
struct ProcessFamily {
  /// Start times by process id, which tell a member from a later process with its id.
  private var members: [Int32: UInt64] = [:]

  init(of pid: Int32) {
    // In a PID namespace with the host's /proc, the id names another process there.
    if let child: Entry = Self.entry(pid), child.parent == getpid() { members[pid] = child.startTime }
  }

  /// Whether a member runs. Takes in the members' children.
  mutating func isAlive() -> Bool {
    let all: [Entry] = Self.entries()
    var found: [Entry] = all.filter { members[$0.pid] == $0.startTime }
    members = [:]
    while let member: Entry = found.popLast() {
      guard members.updateValue(member.startTime, forKey: member.pid) == nil else { continue }
      found += all.filter { $0.parent == member.pid }
    }
    // What sudo has started cannot be ended, so it is not waited for.
    return members.keys.contains { kill($0, 0) == 0 }
  }

  /// - Returns: false if there is nobody to signal.
  mutating func signal(_ number: Int32) -> Bool {
    guard isAlive() else { return false }
    // Parents first, so that a shell does not go on to its next command.
    for member in members.sorted(by: { ($0.value, $0.key) < ($1.value, $1.key) }) { kill(member.key, number) }
    return true
  }

  private struct Entry {
    let pid: Int32
    let parent: Int32
    let startTime: UInt64
  }

  /// nil for a process that has ended.
  private static func entry(_ pid: Int32) -> Entry? {
    guard let text: String = try? Files.readText("/proc/\(pid)/stat"), let start: UInt64 = Proc.startTime(inStat: text)
    else { return nil }
    let fields: [Substring] = Proc.fields(inStat: text)
    guard fields.count > 1, fields[0] != "Z", let parent = Int32(String(fields[1]), in: 0...Int32.max) else {
      return nil
    }
    return Entry(pid: pid, parent: parent, startTime: start)
  }

  private static func entries() -> [Entry] {
    let names: [String] = (try? FileDescriptor.open("/proc", [.readOnly, .directory]).entries().map(\.name)) ?? []
    return names.compactMap { Int32($0, in: 1...Int32.max).flatMap(entry) }
  }
}

public import Linux

/// What the child tells the supervisor over the report socket: why it failed, or what it could only do in part.
public struct Report: Sendable, Equatable, CustomStringConvertible {
  /// Whether the start failed; else the task starts, with a note.
  public var isFailure: Bool
  /// Where.
  public var step: StepName
  /// Why; 0 when no system call failed.
  public var errno: Errno
  /// On which object, and what to do.
  public var object: String

  /// A report.
  public init(isFailure: Bool, step: StepName, errno: Errno, object: String) {
    self.isFailure = isFailure
    self.step = step
    self.errno = errno
    self.object = object
  }

  /// First byte of a message that is no report but carries the pidfd of the process that goes on.
  public static let processKind: UInt8 = 2

  /// The only byte of a message that is no report but says that a child waits for a task.
  public static let readyKind: UInt8 = 3

  /// The only byte of a message that carries the master of the task's terminal and the pipe that its output goes to.
  public static let terminalKind: UInt8 = 4

  /// The only byte of a message that carries a listener for the `CallBroker`.
  public static let listenerKind: UInt8 = 5

  /// The record: kind, step, 2 bytes reserved, errno, at most 1,500 bytes of object. serai_init.c writes the same.
  public var encoded: [UInt8] {
    let code = UInt32(bitPattern: errno.rawValue)
    var bytes: [UInt8] = [isFailure ? 0 : 1, step.rawValue, 0, 0]
    for shift in stride(from: UInt32(0), to: 32, by: 8) { bytes.append(UInt8(truncatingIfNeeded: code >> shift)) }
    bytes += object.utf8.prefix(1500)
    return bytes
  }

  /// Reads a record; nil when it is none.
  public init?(decoding bytes: [UInt8]) {
    guard bytes.count >= 8, bytes[0] <= 1, let step = StepName(rawValue: bytes[1]) else { return nil }
    isFailure = bytes[0] == 0
    self.step = step
    let code = bytes[4..<8].reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
    errno = Errno(rawValue: Int32(bitPattern: code))
    object = String(decoding: bytes[8...], as: UTF8.self)
  }

  /// `exec /usr/bin/foo: ENOENT (No such file or directory)`.
  public var description: String {
    let why = errno.rawValue == 0 ? "" : ": \(errno)"
    let what = [object, hint].filter { !$0.isEmpty }.joined(separator: ": ")
    return "\(step): \(what)\(why)"
  }

  /// What the kernel's answer means here. The program has been found before it is executed.
  private var hint: String {
    if errno == .tooManyOpenFiles { return "the last steps open some, too: give the task 64 or more (ulimit nofile)" }
    guard step == .execute else { return "" }
    return switch errno {
    case .noSuchFile: "the file is there, but not the interpreter or loader that its beginning names"
    case .notExecutable: "it is no program for this machine, and no script whose first line is #! and its interpreter"
    case .wouldBlock:
      "its user may have no more processes (ulimit nproc): one is for the task's init. Or it is at pids_limit"
    case .argumentListTooLong: "a variable or argument may have 128 KiB, all together 2 MiB: put it into a file"
    default: ""
    }
  }
}

extension Report {
  /// The report of a system call that failed in a step.
  public init(isFailure: Bool, step: StepName, _ error: SystemError) {
    let place = error.object.isEmpty ? error.operation : "\(error.operation) \(error.object)"
    self.init(
      isFailure: isFailure, step: step, errno: error.errno,
      object: error.advice.isEmpty ? place : "\(place): \(error.advice)")
  }
}

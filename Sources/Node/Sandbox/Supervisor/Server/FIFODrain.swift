internal import Glibc
internal import Linux

/// `serai-supervisor -drain <fifo> <fifo>`: copies two FIFOs to its own output and error. The supervisor runs it as a task
/// for each task of an external driver, whose output so reaches the log files whether or not an agent runs.
enum FIFODrain {
  /// After SIGTERM at most this many pieces of a FIFO are copied: a process that was left behind may write for ever.
  private static let lastPieces: Int = 64

  static func run(output: String, errors: String) -> Int32 {
    do throws(SystemError) {
      try CurrentProcess.blockSignals([SIGTERM])
      let signals = try SignalQueue([SIGTERM])
      // Open for writing too, so that writers may come and go without an end of file.
      let first = try FileDescriptor.open(output, [.readWrite, .nonBlocking, .noFollow])
      let second = try FileDescriptor.open(errors, [.readWrite, .nonBlocking, .noFollow])
      let stdout = try FileDescriptor.duplicate(of: 1)
      let stderr = try FileDescriptor.duplicate(of: 2)
      let queue = try EventQueue()
      for number in [signals.descriptor.number, first.number, second.number] {
        try queue.add(number, .readable, token: 0)
      }
      while true {
        _ = try queue.wait(timeoutMilliseconds: nil)
        let isLast: Bool = try signals.next() != nil
        try copy(first, to: stdout, pieces: isLast ? lastPieces : 1)
        try copy(second, to: stderr, pieces: isLast ? lastPieces : 1)
        if isLast { return 0 }
      }
    } catch {
      log("drain the task's output: \(error)")
      return 1
    }
  }

  private static func copy(
    _ source: borrowing FileDescriptor, to target: borrowing FileDescriptor, pieces: Int
  ) throws(SystemError) {
    do throws(SystemError) {
      for _ in 0..<pieces { try target.writeAll(try source.read(upTo: 65536)) }
    } catch {
      if error.errno != .wouldBlock { throw error }
    }
  }
}

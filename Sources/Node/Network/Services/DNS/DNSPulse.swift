internal import Linux

/// A pipe by which a standby sees whether the agent still reads its DNS sockets: the thread that does so also empties the pipe.
final class DNSPulse: Sendable {
  /// Two of these are less than the shortest timeout of a resolver, one second.
  static let intervalNanoseconds: Int64 = 400_000_000

  private let reading: FileDescriptor
  private let writing: FileDescriptor

  init(reading: Int32, writing: Int32) {
    self.reading = FileDescriptor(adopting: reading)
    self.writing = FileDescriptor(adopting: writing)
  }

  convenience init() throws(SystemError) {
    let ends: (read: Int32, write: Int32) = try Pipe(nonBlocking: true).release()
    self.init(reading: ends.read, writing: ends.write)
  }

  /// The reading end and the writing end.
  var numbers: [Int32] { [reading.number, writing.number] }

  /// Whether the last beat is still in the pipe.
  var isMissed: Bool { (try? poll(reading, .readable, timeoutMilliseconds: 0))?.contains(.readable) == true }

  // These fail only on a pipe that is full or empty already.
  func beat() { try? writing.writeAll([1]) }
  func take() { _ = try? reading.read(upTo: 64) }
}

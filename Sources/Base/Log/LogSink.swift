import Glibc

/// Where lines go. Called from any thread; a sink that cannot write drops the line, since nobody is left to tell.
public protocol LogSink: Sendable {
  /// Writes one rendered line; `line` carries no newline.
  func write(line: String)
}

/// Lines to a descriptor that stays open for the process's life, standard error for example.
public struct DescriptorSink: LogSink {
  let descriptor: Int32

  /// A sink on `descriptor`, which it does not close.
  public init(descriptor: Int32) { self.descriptor = descriptor }

  /// One write(2) a line: lines of two threads do not mix as long as they are shorter than a pipe's buffer.
  public func write(line: String) { writeWhole(line + "\n", to: descriptor) }
}

/// Lines to several sinks.
public struct CombinedSink: LogSink {
  let sinks: [any LogSink]

  /// Every line goes to each of `sinks`, in order.
  public init(_ sinks: [any LogSink]) { self.sinks = sinks }

  /// Hands the line to every sink, in order.
  public func write(line: String) { for sink in sinks { sink.write(line: line) } }
}

/// Writes all of `text`; gives up at the first error other than an interruption.
func writeWhole(_ text: String, to descriptor: Int32) {
  var text = text
  text.withUTF8 { bytes in
    var rest = UnsafeRawBufferPointer(bytes)
    while !rest.isEmpty {
      let written = Glibc.write(descriptor, rest.baseAddress, rest.count)
      if written < 0 {
        if errno == EINTR { continue }
        return
      }
      rest = UnsafeRawBufferPointer(rebasing: rest[written...])
    }
  }
}

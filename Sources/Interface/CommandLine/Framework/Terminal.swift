import Glibc
import Log
import Synchronization

/// Where a command writes and whether colour may be used there.
struct Terminal: Sendable {
  let colour: Bool
  let isInteractive: Bool
  /// Whether standard output is a terminal: people read there what programs want as JSON.
  let isScreen: Bool
  /// Takes bytes and the descriptor they are meant for.
  private let sink: @Sendable (UnsafeRawBufferPointer, Int32) -> Void

  /// The `errno` of a write to the process' standard output that has failed, or 0.
  fileprivate static let outputError: Atomic<Int32> = Atomic(0)

  /// Fails the command if some of its output was lost.
  static func checkOutput(status: Int32) throws(CommandFailure) {
    let error: Int32 = outputError.load(ordering: .relaxed)
    // Whoever closes standard output does not want it.
    if error == 0 || error == EBADF { return }
    throw CommandFailure(
      "Failed to write to standard output: \(String(cString: strerror(error)))", status: status == 0 ? nil : status)
  }

  /// Colour on a terminal only, unless forbidden (`-no-color`, `NOMAD_CLI_NO_COLOR`, `NO_COLOR`) or forced
  /// (`-force-color`, `NOMAD_CLI_FORCE_COLOR`).
  /// - Parameter sink: what takes the output, nil for the process' own standard output and error.
  init(
    noColour: Bool, forceColour: Bool, environment: (String) -> String?,
    sink: (@Sendable (UnsafeRawBufferPointer, Int32) -> Void)? = nil
  ) {
    isInteractive = sink == nil && isatty(STDOUT_FILENO) == 1 && isatty(STDIN_FILENO) == 1
    isScreen = sink == nil && isatty(STDOUT_FILENO) == 1
    self.sink = sink ?? writeAll
    func isSet(_ name: String) -> Bool { environment(name).map { !$0.isEmpty && $0 != "0" && $0 != "false" } ?? false }
    if noColour || isSet("NOMAD_CLI_NO_COLOR") || isSet("NO_COLOR") {
      colour = false
    } else {
      colour = forceColour || isSet("NOMAD_CLI_FORCE_COLOR") || isScreen
    }
  }

  func bold(_ text: Printed) -> Printed { wrapped(text, "1") }
  func green(_ text: Printed) -> Printed { wrapped(text, "32") }
  func yellow(_ text: Printed) -> Printed { wrapped(text, "33") }
  func red(_ text: Printed) -> Printed { wrapped(text, "31") }
  func cyan(_ text: Printed) -> Printed { wrapped(text, "36") }

  private func wrapped(_ text: Printed, _ code: String) -> Printed { colour ? "\u{1b}[\(code)m\(text)\u{1b}[0m" : text }

  /// Writes `text` and a newline to standard output.
  func print(_ text: Printed = "") { write(text.text + "\n", to: STDOUT_FILENO) }

  /// Writes one line, whatever `line` holds.
  @_disfavoredOverload func print(_ line: String) { print(Printed(line)) }

  /// Writes bytes to standard output as they are.
  func write(_ text: String, to descriptor: Int32 = STDOUT_FILENO) {
    var text = text
    text.withUTF8 { sink(UnsafeRawBufferPointer($0), descriptor) }
  }

  /// Writes bytes as they are.
  func write(bytes: [UInt8], to descriptor: Int32 = STDOUT_FILENO) {
    bytes.withUnsafeBytes { sink($0, descriptor) }
  }

  /// Writes `text` and a newline to standard error, in red on a terminal.
  func printError(_ text: Printed) { write(URLCredentials.redacted(in: red(text).text) + "\n", to: STDERR_FILENO) }

  @_disfavoredOverload func printError(_ message: String) { printError(Printed(message: message)) }
}

@Sendable private func writeAll(_ bytes: UnsafeRawBufferPointer, to descriptor: Int32) {
  var rest = bytes
  while !rest.isEmpty {
    let written = Glibc.write(descriptor, rest.baseAddress, rest.count)
    if written < 0 {
      if errno == EINTR { continue }
      // Another process may have made a shared descriptor non-blocking.
      if errno == EAGAIN {
        var room: pollfd = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        Glibc.poll(&room, 1, -1)
        continue
      }
      if descriptor == STDOUT_FILENO { Terminal.outputError.store(errno, ordering: .relaxed) }
      // A closed pipe (`| head`) ends the program. Once libcurl is loaded, SIGPIPE has a handler and does not do so itself.
      if errno == EPIPE {
        signal(SIGPIPE, SIG_DFL)
        kill(getpid(), SIGPIPE)
      }
      return
    }
    rest = UnsafeRawBufferPointer(rebasing: rest[written...])
  }
}

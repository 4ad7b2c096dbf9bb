internal import Isolation
package import Linux

/// The standard streams of an attached task: they lead to a caller, and not to /dev/null and the logs.
package struct TaskStreams: Sendable {
  let files: [OpenFile]
  let terminal: TerminalSize?

  /// - Parameter pipes: input, output and error.
  package init(pipes: [OpenFile]) { (files, terminal) = (pipes, nil) }

  /// A terminal of the task's own, whose master has been sent over `socket` when the start returns.
  package init(terminalOver socket: OpenFile, rows: Int, columns: Int) {
    (files, terminal) = ([socket, socket, socket], TerminalSize(rows: rows, columns: columns))
  }
}

import Isolation
import Linux

// The supervisor's side of commands that a task's init starts (see InitCommands.swift of Isolation). The init listens in the
// task's directory, so a later supervisor finds it too.

extension TaskDirectory {
  private static let socketName: String = "commands"
  private static let socketBacklog: Int32 = 1024

  func listenForCommands() throws(SystemError) -> OpenSocket {
    try withSocketPath { path throws(SystemError) in
      let listener = OpenSocket(try UnixSocket.listen(at: path, backlog: Self.socketBacklog))

      // The root of a task with an idmapped volume around this directory would own a socket of root's. Where owners cannot be
      // changed, no task has ids of its own.
      let owner: UInt32 = UserNamespace.reservedID
      try? FileDescriptor.open(path, [.path]).setOwner(uid: owner, gid: owner)
      return listener
    }
  }

  /// Nil if no init takes commands: the task has none, has killed it, or its init has no socket.
  func connectToInit() -> OpenSocket? {
    try? withSocketPath { path throws(SystemError) in OpenSocket(try UnixSocket.connect(to: path, blocking: false)) }
  }

  /// The directory's own path can be too long for a socket's address.
  private func withSocketPath(_ body: (String) throws(SystemError) -> OpenSocket) throws(SystemError) -> OpenSocket {
    let directory = OpenFile(try FileDescriptor.open(path, [.path, .directory]))
    defer { withExtendedLifetime(directory) {} }
    return try body("/proc/self/fd/\(directory.descriptor.number)/\(Self.socketName)")
  }
}

extension SupervisorServer {
  /// A command gets SIGKILL when its connection closes or its parent dies.
  private static let killed: WaitStatus = .init(rawValue: 9)

  func awaitAnswer(of session: ExecSession, on connection: OpenSocket) {
    do {
      session.initToken = try watch(connection.socket.descriptor.number, .readable, .sessionAnswer(session))
    } catch {
      session.failure = Report(isFailure: true, step: .joinTask, error)
      finish(session, nil)
    }
  }

  /// The answer comes from inside the task, so it decides nothing but this command's result.
  func readAnswer(of session: ExecSession) {
    guard let connection = session.initConnection else { return }

    var answer: [UInt8] = []
    do {
      guard let message = try Self.nextReport(on: connection.socket) else { return }
      for number in message.descriptors { _ = FileDescriptor(adopting: number) }
      answer = message.bytes
    } catch {
      log("session: read the init's answer: \(error)")
    }

    unwatch(connection.socket.descriptor.number, token: session.initToken)
    session.failure = Report(decoding: answer)
    finish(session, InTaskInit.status(in: answer) ?? Self.killed)
  }
}

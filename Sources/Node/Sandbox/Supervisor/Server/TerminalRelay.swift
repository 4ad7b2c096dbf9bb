import Isolation
import Linux

// The output of a container with a terminal. A process of its own copies it into the task's log pipe: if the supervisor
// held the terminal's master, its death or upgrade would hang up on the task.
extension SupervisorServer {
  /// Starts the relay, which ends when the task has closed its terminal and the output has been read. The master of an
  /// attached task goes to the agent instead.
  ///
  /// - Parameter files: the terminal's master and the pipe.
  func relayTerminal(of task: SupervisedTask, _ files: [OpenFile]) {
    guard files.count == 2 else { return }
    defer { withExtendedLifetime(files) {} }
    do throws(SystemError) {
      if task.record.spec.terminal != nil {
        _ = try UnixSocket.send(
          [1], descriptors: [files[0].descriptor.number], over: files[1].descriptor.number, blocking: false)
        return
      }
      switch try cloneProcess(namespaces: []) {
      case .child: Self.relay(from: files[0].descriptor.number, to: files[1].descriptor.number)
      case .parent(_, let handle):
        _ = try poll(handle.descriptor, .readable, timeoutMilliseconds: 1000)
        _ = try handle.reap()
      }
    } catch {
      task.failure = Report(isFailure: true, step: .terminal, error)
      task.isKillAsked = true
      try? task.process?.handle.signal(9)
    }
  }

  private static func relay(from master: Int32, to pipe: Int32) -> Never {
    do throws(SystemError) {
      try CurrentProcess.place(master, at: 0)
      try CurrentProcess.place(pipe, at: 1)
      try CurrentProcess.closeDescriptors(from: 2)
      // A grandchild, which the host's init reaps.
      switch try cloneProcess(namespaces: []) {
      case .parent: exitNow(0)
      case .child: break
      }
      try CurrentProcess.blockSignals([])
      let input = FileDescriptor(adopting: 0)
      let output = FileDescriptor(adopting: 1)
      // EIO: the task has ended.
      while let bytes: [UInt8] = try? input.read(upTo: 16384), !bytes.isEmpty { try output.writeAll(bytes) }
      // The pipe forgets its bytes when the last process closes it. Nobody reads one that has lost its name.
      while try poll(output, .readable, timeoutMilliseconds: 0).contains(.readable),
        case let status = try output.status(),
        status.kind == .fifo, status.links > 0
      {
        // No event says that a pipe has become empty.
        Clock.sleep(nanoseconds: 20_000_000)
      }
    } catch {
      // Nobody is left to tell.
    }
    exitNow(0)
  }
}

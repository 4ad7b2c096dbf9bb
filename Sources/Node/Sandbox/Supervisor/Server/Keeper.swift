import Linux

/// The parent of a task that has no init. Only a parent learns an exit status on every kernel, and a supervisor that is killed
/// stops being one. The keeper leaves the status in the task's directory, as the init does for other tasks.
/// Both then stay until the task's last output has been read.
///
/// It runs the init's program (`serai_init.c`) in the supervisor's namespaces and control group, where the task cannot see it.
enum Keeper {
  /// A process that a later supervisor can find again.
  struct Identity: WireValue, Equatable {
    var pid: Int32
    var startTime: UInt64

    static var blank: Self { Self(pid: 0, startTime: 0) }

    static func of(_ pid: Int32) throws(SystemError) -> Self { Self(pid: pid, startTime: try Proc.startTime(pid: pid)) }

    mutating func fields(_ list: inout WireFields) {
      list.field(1, &pid)
      list.field(2, &startTime)
    }
  }

  /// What the supervisor has of both processes.
  struct Pair {
    var keeper: (identity: Identity, process: OpenProcess)
    var task: (identity: Identity, process: OpenProcess)
  }

  /// Clones a keeper, which clones the task's first process. Returns nil in that process.
  /// - Parameter pipes: the task's output and error.
  static func clone(
    namespaces: Namespaces, cgroup: Int32?, status: Int32, pipes: [Int32], program: Int32
  ) throws(SystemError) -> Pair? {
    let ends: (first: Int32, second: Int32) = try UnixSocket.pair()
    let ours: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: ends.first))
    let theirs: FileDescriptor = FileDescriptor(adopting: ends.second)
    switch try cloneProcess(namespaces: []) {
    case .child:
      becomeKeeper(
        namespaces: namespaces, cgroup: cgroup, status: status, pipes: pipes, program: program, link: theirs.number)
      _ = theirs.release()
      return nil
    case .parent(let pid, let handle):
      _ = consume theirs
      let keeper: OpenProcess = OpenProcess(handle)
      do throws(SystemError) {
        return Pair(keeper: (try Identity.of(pid), keeper), task: try receiveTask(from: ours))
      } catch {
        // A first process, if there is one, ends at the gate.
        keeper.handle.killAndReap()
        throw error
      }
    }
  }

  /// The keeper sends the task's identity with its pidfd, or an errno alone.
  private static func receiveTask(from socket: borrowing UnixSocket) throws(SystemError) -> (Identity, OpenProcess) {
    let message: UnixSocket.Message? = try socket.receive(capacity: 64, blocking: true)
    guard let message, let number = message.descriptors.first, let identity = try? Identity(decoding: message.bytes)
    else {
      let errno: Errno = message?.bytes.first.map { Errno(rawValue: Int32($0)) } ?? .noSuchProcess
      throw SystemError("clone3", "", errno, advice: "namespaces need root and a kernel that has them")
    }
    return (identity, OpenProcess(ProcessHandle(adopting: FileDescriptor(adopting: number))))
  }

  /// Returns only in the task's first process.
  private static func becomeKeeper(
    namespaces: Namespaces, cgroup: Int32?, status: Int32, pipes: [Int32], program: Int32, link: Int32
  ) {
    var link: Int32 = link
    do throws(SystemError) {
      switch try cloneProcess(namespaces: namespaces, cgroup: cgroup) {
      case .child: return
      case .parent(let pid, let handle):
        let kept: [Int32] = try ChildDescriptors.place([status, handle.descriptor.number] + pipes + [program, link])
        link = kept[5]
        _ = try UnixSocket.send(try Identity.of(pid).encoded, descriptors: [kept[1]], over: link, blocking: true)
        for number in kept[4...] { try CurrentProcess.setCloseOnExec(number) }
        try CurrentProcess.execute(.file(kept[4]), arguments: ["serai-keeper"], environment: [])
      }
    } catch {
      _ = try? UnixSocket.send([UInt8(truncatingIfNeeded: error.errno.rawValue)], over: link, blocking: true)
    }
    exitNow(127)
  }
}

extension SupervisorServer {
  /// Has `releaseEndedTasks` called soon.
  func expectUnreadOutput() {
    if releaseAt == nil { releaseAt = Clock.monotonicNanoseconds + 500_000_000 }
  }

  /// Kills the keepers and inits whose task has ended and whose pipes do not become empty: the disk hangs, the logs could not be
  /// opened, or a process that the task has left keeps writing.
  func releaseEndedTasks() {
    releaseAt = nil
    for task in tasks.values where task.record.spec.logs != nil {
      guard case .running = task.phase, task.output?.isBusy != false || task.error?.isBusy != false else { continue }
      expectUnreadOutput()
      // ESRCH: it has ended by itself.
      if task.directory.readStatus() != nil { try? (task.keeper ?? task.process)?.handle.signal(9) }
    }
  }

  /// The keeper has written the status, or was killed: then the task goes on as one that was adopted.
  func keeperEnded(_ task: SupervisedTask) {
    guard let keeper = task.keeper else { return }
    unwatch(keeper.handle.descriptor.number, token: task.processToken)
    // ECHILD: an earlier supervisor's child.
    _ = try? keeper.handle.reap()
    task.keeper = nil
    logFailure(of: "task \(task.id): watch its process") { try watchProcess(of: task) }
  }
}

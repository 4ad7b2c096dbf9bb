import Linux

/// The parent of a task that has no init. Only a parent learns an exit status on every kernel, and a supervisor that is killed
/// stops being one. The keeper leaves the status in the task's directory, as the init does for other tasks.
///
/// It runs the init's program (`serai_init.c`) in the supervisor's namespaces and control group, where the task cannot see it.
enum Keeper {
  /// A process that a later supervisor can find again.
  struct Identity: WireValue, Equatable {
    var pid: Int32
    var startTime: UInt64

    init(pid: Int32) throws(SystemError) { (self.pid, startTime) = (pid, try Proc.startTime(pid: pid)) }

    func encode(to w: inout WireWriter) {
      w.field(1, pid)
      w.field(2, startTime)
    }

    init(from r: WireReader) throws(WireError) { (pid, startTime) = (try r.int32(1), try r.number(2)) }
  }

  /// What the supervisor has of both processes.
  struct Pair {
    var keeper: (identity: Identity, process: OpenProcess)
    var task: (identity: Identity, process: OpenProcess)
  }

  /// Clones a keeper, which clones the task's first process. Returns nil in that process.
  static func clone(
    namespaces: Namespaces, cgroup: Int32?, status: Int32, program: Int32
  ) throws(SystemError) -> Pair? {
    let ends: (first: Int32, second: Int32) = try UnixSocket.pair()
    let ours: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: ends.first))
    let theirs: FileDescriptor = FileDescriptor(adopting: ends.second)
    switch try cloneProcess(namespaces: []) {
    case .child:
      becomeKeeper(namespaces: namespaces, cgroup: cgroup, status: status, program: program, link: theirs.number)
      _ = theirs.release()
      return nil
    case .parent(let pid, let handle):
      _ = consume theirs
      let keeper: OpenProcess = OpenProcess(handle)
      do throws(SystemError) {
        return Pair(keeper: (try Identity(pid: pid), keeper), task: try receiveTask(from: ours))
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
  private static func becomeKeeper(namespaces: Namespaces, cgroup: Int32?, status: Int32, program: Int32, link: Int32) {
    var link: Int32 = link
    do throws(SystemError) {
      switch try cloneProcess(namespaces: namespaces, cgroup: cgroup) {
      case .child: return
      case .parent(let pid, let handle):
        let kept: [Int32] = try ChildDescriptors.place([status, handle.descriptor.number, program, link])
        link = kept[3]
        _ = try UnixSocket.send(try Identity(pid: pid).encoded, descriptors: [kept[1]], over: link, blocking: true)
        for number in kept[2...] { try CurrentProcess.setCloseOnExec(number) }
        try CurrentProcess.execute(.file(kept[2]), arguments: ["serai-keeper"], environment: [])
      }
    } catch {
      _ = try? UnixSocket.send([UInt8(truncatingIfNeeded: error.errno.rawValue)], over: link, blocking: true)
    }
    exitNow(127)
  }
}

extension SupervisorServer {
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

import Linux

/// A step of running a container under gVisor.
///
/// The container's root is built as for any other, and is then moved into a small root of runsc's own. So runsc is confined
/// like a task: it has the allocation's user ids, network and cgroup, and sees no file of the host but its own program.
public enum GVisorStep: Sendable, Equatable {
  /// Makes the root in which runsc runs, with the container's root in it.
  case runtimeRoot(program: String, memoryBytes: UInt64?)
  /// Makes the container's root "/", for the steps that look up its users and programs.
  case enterImage
  /// Undoes `enterImage`.
  case leaveImage
  /// Becomes root of the user namespace. The container's own user exists only inside gVisor.
  case identity
  /// Starts the container, and becomes the init that hands signals on to it.
  case start(OCIBundle)
  /// Runs a command in the container, and exits with its status.
  case execute(OCIProcess)

  var name: StepName {
    switch self {
    case .runtimeRoot, .enterImage, .leaveImage: .rootDirectory
    case .identity: .identity
    case .start, .execute: .runsc
    }
  }
}

extension Plan {
  /// The steps of a container's start, or of a command in it, as they are under gVisor. Without gVisor they stay as they are.
  static func adaptedToRuntime(_ steps: [Step], of sandbox: Sandbox, hasTerminal: Bool) throws(SandboxError) -> [Step] {
    guard let program = sandbox.image?.runsc else { return steps }
    guard sandbox.userNamespace != nil, sandbox.namespaces.isSuperset(of: [.pid, .ipc]) else {
      throw SandboxError("root.image.runsc", program, "needs user ids, processes and IPC of the task's own")
    }

    let isStart: Bool = steps.contains(.pivot)
    return steps.flatMap { (step: Step) -> [Step] in
      switch step {
      case .pivot:
        let root: GVisorStep = .runtimeRoot(program: program, memoryBytes: sandbox.limits.memoryBytes)
        let devices: ImageStep = .devices(sharedMemoryBytes: 4096, ipc: true, own: [], all: false)
        return [.gVisor(root), .placeProc(readOnly: false), .image(devices), .pivot]
      case .image(.user):
        return [.gVisor(.enterImage), step]
      case .streams:
        // A running container has files that only gVisor knows of, so runsc looks for later commands.
        let search: [Step] = [.workingDirectory(workingDirectory(of: sandbox)), .command(sandbox.command)]
        return (isStart ? search : []) + [.gVisor(.leaveImage), step]
      case .identity:
        return [.gVisor(.identity)]
      case .execute:
        let process: OCIProcess = .init(sandbox, hasTerminal: hasTerminal)
        return [.gVisor(isStart ? .start(OCIBundle(sandbox, process: process)) : .execute(process))]
      default:
        return step.isLeftToGVisor ? [] : [step]
      }
    }
  }
}

extension Step {
  fileprivate static func gVisor(_ step: GVisorStep) -> Step { .image(.gVisor(step)) }

  /// gVisor has a /proc, /sys and /dev of its own, sets up the container's process, and filters its own system calls.
  fileprivate var isLeftToGVisor: Bool {
    switch self {
    case .placeProc, .placeSys, .maskPath, .protectPath, .cgroupView, .image(.wholeSys): true
    case .image(.devices), .image(.lockDevices): true
    case .mount(let mount): mount.target.hasPrefix("/proc/") || mount.target.hasPrefix("/sys/")
    case .resourceLimit, .boundingSet, .capabilities, .workingDirectory, .command: true
    case .seccomp, .broker, .landlock: true
    default: false
    }
  }
}

extension Child {
  mutating func take(_ step: GVisorStep) throws(SystemError) {
    switch step {
    case .runtimeRoot(let program, let memoryBytes): try makeRuntimeRoot(program: program, memoryBytes: memoryBytes)
    case .enterImage: try enterImage()
    case .leaveImage: try leaveImage()
    case .identity:
      try CurrentProcess.setGroups([])
      try CurrentProcess.setGroup(0)
      try CurrentProcess.setUser(0)
      try CurrentProcess.setNoNewPrivileges()
      // Changing ids has made this copy of the supervisor dumpable again.
      try CurrentProcess.setDumpable(false)
    case .start(let bundle): try Runsc.start(bundle, as: try containerAccount())
    case .execute(let process): try Runsc.execute(process, as: try containerAccount())
    }
  }

  private func containerAccount() throws(SystemError) -> Account {
    guard let account else { throw SystemError("run", "runsc", .invalidArgument, advice: "the plan names no user") }
    return account
  }
}

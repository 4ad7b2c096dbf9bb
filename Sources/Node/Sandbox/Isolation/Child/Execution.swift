import Linux

// The end of the child: working directory, command lookup, execve.
extension Child {
  /// Where `ChildResources.initProgram` is once the descriptors are in place.
  static let programDescriptor: Int32 = 5

  func enterWorkingDirectory(_ path: String) throws(SystemError) {
    do throws(SystemError) {
      // The links of /proc/self/fd lead past what is mounted over a place: /proc/self/fd/9 could be a /proc/sys that can
      // be written to, and still be called /proc/sys.
      let directory = try FileDescriptor.open("/", [.path, .directory]).open(
        beneath: path, [.path, .directory], resolve: [.inRoot, .noMagicLinks])
      try CurrentProcess.changeDirectory(directory)
    } catch {
      let advice =
        switch error.errno {
        case .tooManyLinks: "a link of /proc/<pid> leads there: name the directory itself"
        case .noSuchFile, .notDirectory: "there is no such directory \(isInRoot ? "in the task's root" : "on the host")"
        default: error.advice
        }
      throw SystemError("chdir", path, error.errno, advice: advice)
    }
    // "(unreachable)" would mean that the path led out of the root.
    if !(try CurrentProcess.workingDirectory().isAbsolutePath) {
      throw SystemError("chdir", path, .permissionDenied, advice: "it lies outside the task's root")
    }
  }

  /// The paths at which a command is looked for.
  static func candidates(for command: Command, root: String) -> [String] {
    let name = command.name
    if name.isAbsolutePath { return [name] }
    let base = root == "/" ? "" : root
    if name.utf8.contains(UInt8(ascii: "/")) { return ["\(base)/\(name)"] }
    let path = command.environment.last { $0.hasPrefix("PATH=") }.map { String($0.dropFirst(5)) }
    let directories = (path ?? defaultPath).split(separator: ":").filter { $0.isAbsolutePath }
    return ["\(base)/local/\(name)", "\(base)/\(name)"] + directories.map { "\($0)/\(name)" }
  }

  /// PATH of a task whose environment has none.
  static let defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

  func findProgram(_ command: Command) throws(SystemError) -> String {
    let root = isInRoot ? "/" : command.taskDirectory ?? "/"
    let candidates = plan.hasImage ? command.candidatesInImage : Self.candidates(for: command, root: root)
    var refusal = (errno: Errno.noSuchFile, reason: "")
    for path in candidates {
      guard let errno = CurrentProcess.refusalToExecute(path) else {
        if (try? FileStatus.of(path).kind) != .directory { return path }
        refusal = (.permissionDenied, "\(path) is a directory; ")
        continue
      }
      // "not executable" says more than "not there": keep it.
      if errno != .noSuchFile && errno != .notDirectory {
        refusal = (errno, "\(path) is there, but the task's user may not run it; ")
      }
    }
    let place = isInRoot ? "in the task's root" : "on the host"
    throw SystemError(
      "find", command.name, refusal.errno,
      advice: "\(refusal.reason)looked for \(candidates.joined(separator: ", ")) \(place)")
  }

  /// Tells of the one thing that the filter takes from 32-bit programs, if the command is one or its image has their loader.
  func note32BitPrograms() {
    guard Processor.host.foreignSocketCall != nil else { return }
    let start: [UInt8]? = try? FileDescriptor.open(program, [.readOnly, .nonBlocking, .noControllingTerminal])
      .read(upTo: 5, at: 0)
    // ELFCLASS32 follows the magic number.
    guard start == [0x7f, 0x45, 0x4c, 0x46, 1] || (plan.hasImage && Files.exists("/lib/ld-linux.so.2")) else { return }
    let option: String = plan.hasImage ? "security_opt = [\"seccomp=unconfined\"]" : "seccomp = \"unconfined\""
    let what: String =
      "32-bit programs that create sockets by socketcall(2), as those of glibc and Go do, get none: a filter cannot tell "
      + "their kind. If the task needs them, set \(option) or a profile"
    send(Report(isFailure: false, step: .seccomp, errno: Errno(rawValue: 0), object: what))
  }

  /// With what programs expect to know of their user.
  func environment(of command: Command) -> [String] {
    var environment = command.environment
    guard let account else { return environment }
    let names: [(String, String)] = plan.hasImage ? [] : [("USER", account.name), ("LOGNAME", account.name)]
    for (name, value) in [("HOME", account.home)] + names
    where !environment.contains(where: { $0.hasPrefix(name + "=") }) {
      environment.append("\(name)=\(value)")
    }
    return environment
  }

  func execute(_ command: Command, useInit: Bool) throws(SystemError) {
    let environment = environment(of: command)
    let arguments = [command.name] + command.arguments
    do {
      if resources.runsFileTool {
        try CurrentProcess.execute(.file(Self.programDescriptor), arguments: arguments, environment: [])
      } else if useInit {
        try CurrentProcess.execute(
          .file(Self.programDescriptor), arguments: ["serai-init", program] + arguments, environment: environment)
      } else {
        try CurrentProcess.execute(.path(program), arguments: arguments, environment: environment)
      }
    } catch {
      throw SystemError("execve", program, error.errno, advice: error.advice)
    }
  }
}

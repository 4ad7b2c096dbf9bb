internal import Isolation
internal import Linux

/// What is at a path of a task.
enum TaskFile: Equatable {
  case missing
  /// A link that leads to nothing.
  case brokenLink
  /// It cannot be seen from outside the task, or is a device, a pipe or a socket.
  case unknown
  case directory
  /// `head` has up to `ProgramFormat.headBytes`.
  case regular(permissions: UInt32, head: [UInt8])
}

/// Finds out why a sandbox's command cannot be executed. Pure: `file` does the reading.
struct ProgramInspection {
  let sandbox: Sandbox
  /// What a path leads to in the task.
  let file: (String) -> TaskFile
  /// The same in the root alone, as if nothing were mounted.
  let fileBelowMounts: (String) -> TaskFile
  /// The `e_machine` of the programs that this node runs: its own, then that of its 32-bit programs.
  var machines: [UInt16] = Self.hostMachines

  #if arch(x86_64)
    private static let hostMachines: [UInt16] = [62, 3]
  #else
    private static let hostMachines: [UInt16] = [183, 40]
  #endif

  /// An interpreter may be a script too, up to this depth (execve(2)).
  private static let mostInterpreters: Int = 4
  private static let shells: Set<Substring> = ["sh", "bash", "ash", "dash", "zsh"]

  /// Nil if nothing is wrong, or too little can be seen to tell.
  var fault: ProgramFault? {
    var firstRefusal: ProgramFault?

    // As in the search itself, a file that cannot be run is passed over for a later one.
    for path in sandbox.programCandidates.map(absolute) {
      switch file(path) {
      case .missing: continue
      case .unknown: return nil
      case .brokenLink: firstRefusal = firstRefusal ?? .brokenLink(path)
      case .directory: firstRefusal = firstRefusal ?? fault(ofDirectory: path)
      case .regular(let permissions, let head):
        guard let refusal = refusal(toExecute: path, permissions) else { return fault(of: path, head, depth: 0) }
        firstRefusal = firstRefusal ?? refusal
      }
    }
    return firstRefusal ?? absence
  }

  /// For a start that has failed. The files of `/secrets` cannot be seen from outside, but none of them can be executed.
  ///
  /// That predicts no failure, as the file may be a link to a program elsewhere.
  var faultOfFailedStart: ProgramFault? {
    if let fault { return fault }

    guard let path = sandbox.programCandidates.first.map(absolute), file(path) == .unknown else { return nil }
    return refusal(byMountOf: path)
  }

  private func absolute(_ path: String) -> String {
    if path.isAbsolutePath { return path }
    let command: Command = sandbox.command
    let directory: String = command.workingDirectory ?? (sandbox.root == nil ? command.taskDirectory : nil) ?? "/"
    return "/" + (directory.pathSegments + path.pathSegments).filter { $0 != "." }.joined(separator: "/")
  }

  private func isRegular(_ found: TaskFile) -> Bool { if case .regular = found { true } else { false } }

  private func fault(ofDirectory path: String) -> ProgramFault {
    let inner: String = "\(path)/\(path.pathSegments.last ?? "")"
    return .directory(path, inner: isRegular(file(inner)) ? inner : nil)
  }

  private func refusal(toExecute path: String, _ permissions: UInt32) -> ProgramFault? {
    if let refusal = refusal(byMountOf: path) { return refusal }
    return permissions & 0o111 == 0 ? .noExecutePermission(path, permissions: permissions) : nil
  }

  private func refusal(byMountOf path: String) -> ProgramFault? {
    guard let mount = sandbox.mount(holding: path), mount.attributes.contains(.noExecute) else { return nil }
    return .noExecuteMount(path, mount: mount.target)
  }

  private func fault(of path: String, _ head: [UInt8], depth: Int) -> ProgramFault? {
    switch ProgramFormat(head: head) {
    case .other(let content): return .notAProgram(path, content)
    case .script(_, hasCRLF: true): return .crlf(path)

    case .script(let interpreter, hasCRLF: false):
      switch file(absolute(interpreter)) {
      case .missing, .brokenLink: return .missingInterpreter(path, interpreter: interpreter)
      case .unknown: return nil
      case .directory: return .directory(interpreter, inner: nil)
      case .regular(let permissions, let head):
        guard depth < Self.mostInterpreters else { return nil }
        return refusal(toExecute: absolute(interpreter), permissions) ?? fault(of: interpreter, head, depth: depth + 1)
      }

    case .elf(let machine, let loader):
      guard machines.contains(machine) else { return .otherProcessor(path, machine: machine, host: machines[0]) }
      guard let loader, [.missing, .brokenLink].contains(file(absolute(loader))) else { return nil }
      return .missingLoader(path, loader: loader)
    }
  }

  /// The likely reason why no candidate exists.
  private var absence: ProgramFault {
    let name: String = sandbox.command.name
    if name.contains(where: \.isWhitespace) { return .argumentsInCommand(name) }
    if name.contains("$") || name.hasPrefix("~") { return .shellSyntax(name) }

    for path in sandbox.programCandidates.map(absolute) {
      guard let mount = sandbox.mount(holding: path), isRegular(fileBelowMounts(path)) else { continue }
      return .hiddenByMount(path, mount: mount.target)
    }

    if sandbox.root?.image != nil {
      if Self.shells.contains(name.pathSegments.last ?? "") { return .noShell(name) }
      let nearby: [String] = name.contains("/") ? [] : [absolute(name), "/local/\(name)"]
      return nearby.first { isRegular(file($0)) }.map { .notInPath(name, path: $0) } ?? .missing(name)
    }

    // The host itself is not looked at: which files it has is not for a job to learn.
    guard sandbox.root != nil, name.isAbsolutePath, name.pathSegments.count > 1, let top = name.pathSegments.first,
      file("/\(top)") == .missing
    else { return .missing(name) }
    return .outsideRoot(directory: "/\(top)")
  }
}

extension Sandbox {
  /// The innermost mount that a path of the task lies in.
  func mount(holding path: String) -> Mount? {
    mounts.reversed().filter { path.path(below: $0.target) != nil }.max { $0.target.utf8.count < $1.target.utf8.count }
  }
}

internal import Async
internal import Isolation
internal import Linux

/// Looks for a task's program, working directory and mount sources before its start, among the files that it will have then.
/// Calls block.
struct StartCheck {
  private let sandbox: Sandbox
  private let expected: ExpectedFiles
  private let files: SandboxFiles
  private let view: RootView?

  /// Where the kernel lists the formats that it hands to an emulator or another interpreter.
  private static let foreignFormats: String = "/proc/sys/fs/binfmt_misc"

  /// - Parameter sandbox: only its command, root and mounts count.
  init(_ sandbox: Sandbox, expecting expected: ExpectedFiles) {
    self.sandbox = sandbox
    self.expected = expected
    files = SandboxFiles(of: sandbox)
    view = sandbox.root.map { RootView(of: $0) }
  }

  static func run(
    _ sandbox: Sandbox, expecting expected: ExpectedFiles, _ body: @escaping @Sendable (StartCheck) -> [MissingInput?]
  ) async -> [MissingInput] {
    await BlockingPool.mounts.run { body(StartCheck(sandbox, expecting: expected)).compactMap(\.self) }
  }

  // MARK: - Findings

  /// The command, its interpreter or its loader.
  var program: MissingInput? { program(of: sandbox, script: nil) }

  var workingDirectory: MissingInput? {
    guard let directory = sandbox.command.workingDirectory else { return nil }

    // The start makes these in a task's own root.
    let madeAtStart: [String] = sandbox.root == nil ? [] : ["/run", "/var/run", "/var/tmp", "/tmp"]
    return madeAtStart.contains(directory.normalizedPath) ? nil : file(directory, called: "the working directory")
  }

  /// - Parameter path: as the task sees it; a relative one starts at its working directory.
  func file(_ path: String, called name: String) -> MissingInput? {
    let full: String = absolute(path)
    guard [.missing, .brokenLink].contains(file(at: full)) else { return nil }
    return missing("\(name) \(path.debugDescription) does not exist in the task", at: [full])
  }

  /// The source of a bind mount that the start does not create.
  func source(of mount: Mount) -> MissingInput? {
    guard case .bind(let source) = mount.source, expectedFile(onHost: source) == nil else { return nil }

    // Tasks can plant links below the trusted part, and must not learn from them what the host has.
    var alone: Sandbox = sandbox
    alone.mounts = [mount]
    guard SandboxFiles(of: alone).file(at: mount.target) == .missing else { return nil }

    let problem: String = "the source \(source.debugDescription) of the mount at \(mount.target) does not exist"
    return MissingInput(problem + " on this node", hostPaths: [source], isInMount: true)
  }

  /// A finding about paths of the task.
  func missing(_ problem: String, at paths: [String]) -> MissingInput {
    let all: [String] = paths.flatMap(withTargetOfLinks)
    var input: MissingInput = .init(problem, hostPaths: all.flatMap(hostPaths))
    input.isInMount = all.contains { sandbox.mount(holding: $0) != nil && !isInOwnDirectory($0) }
    input.isInVolume = all.contains(where: isInVolume)
    return input
  }

  // MARK: - The program

  /// - Parameter script: the one whose `#!/usr/bin/env` line names the command.
  private func program(of sandbox: Sandbox, script: String?) -> MissingInput? {
    let candidates: [String] = sandbox.programCandidates.map(absolute)
    let inspection: ProgramInspection = .init(
      sandbox: sandbox, file: file(at:), fileBelowMounts: files.fileBelowMounts(at:))
    let found: (path: String, line: [String])? = firstLine(ofFirstAmong: candidates)

    guard let fault = inspection.fault else {
      guard script == nil, let found, let name = Self.commandOfEnv(in: found.line) else { return nil }
      var inner: Sandbox = sandbox
      inner.command.name = name
      return program(of: inner, script: found.path)
    }
    guard isCertain(fault, firstLine: found?.line ?? []) else { return nil }

    let paths: [String] =
      switch fault {
      case .missingInterpreter(_, let path), .missingLoader(_, let path): [absolute(path)]
      default: candidates
      }
    let context: String = script.map { "the script \($0.debugDescription) cannot be run: " } ?? ""
    var input: MissingInput = missing(context + fault.description, at: paths)
    input.isOfProgram = true
    input.dependsOnPath = !sandbox.command.name.utf8.contains(UInt8(ascii: "/"))
    return input
  }

  /// Some faults explain a failed start, but do not predict one.
  private func isCertain(_ fault: ProgramFault, firstLine: [String]) -> Bool {
    switch fault {
    case .otherProcessor, .notAProgram:
      let names: [String] = (try? FileDescriptor.open(Self.foreignFormats).entries().map(\.name)) ?? []
      return names.allSatisfy { $0 == "status" || $0 == "register" }

    // After an option, the carriage return goes to the interpreter, and Perl accepts it.
    case .crlf: return firstLine.count < 2 || firstLine[0].pathSegments.last == "env"
    default: return true
    }
  }

  /// The words of the `#!` line of the first file that exists.
  private func firstLine(ofFirstAmong paths: [String]) -> (path: String, line: [String])? {
    for path in paths {
      guard case .regular(_, let head) = file(at: path) else { continue }
      guard head.starts(with: "#!".utf8) else { return nil }

      let line: ArraySlice<UInt8> = head.dropFirst(2).prefix { $0 != UInt8(ascii: "\n") }
      return (path, line.split { $0 <= UInt8(ascii: " ") }.map { String(decoding: $0, as: UTF8.self) })
    }
    return nil
  }

  /// The program of `#!/usr/bin/env NAME`; nil if `env` gets anything else.
  private static func commandOfEnv(in line: [String]) -> String? {
    guard line.count == 2, line[0].pathSegments.last == "env" else { return nil }
    return line[1].hasPrefix("-") || line[1].contains("=") ? nil : line[1]
  }

  // MARK: - The files at the start

  private func file(at path: String) -> TaskFile {
    let all: [String] = withTargetOfLinks(path)

    // A volume hides what the root has there, and cannot be read yet. The finding then says that it is in a volume.
    if all.contains(where: isInVolume) { return .missing }
    for hostPath in all.compactMap({ hostPaths($0).first }) {
      if let file = expectedFile(onHost: hostPath) { return file }
    }

    // The start fills some mounts from the image.
    if all.contains(where: { sandbox.mount(holding: $0)?.isFilledFromImage == true }) { return .unknown }
    let file: TaskFile = files.file(at: path)
    let leadsToMount: Bool = sandbox.mounts.contains { $0.target.path(below: path.normalizedPath)?.isEmpty == false }
    return file == .missing && leadsToMount ? .directory : file
  }

  private func expectedFile(onHost path: String) -> TaskFile? {
    for (place, content) in expected.files {
      guard let rest = place.normalizedPath.path(below: path.normalizedPath) else { continue }
      guard rest.isEmpty else { return .directory }

      // The start makes a task's command executable.
      return content.map { .regular(permissions: 0o755, head: Array($0.prefix(ProgramFormat.headBytes))) } ?? .unknown
    }
    return nil
  }

  private func isInVolume(_ path: String) -> Bool {
    expected.volumes.contains { path.path(below: $0.normalizedPath) != nil }
  }

  private func isInOwnDirectory(_ path: String) -> Bool {
    ["/local", "/secrets", "/alloc"].contains { path.path(below: $0) != nil }
  }

  private func withTargetOfLinks(_ path: String) -> [String] {
    let plain: String = path.normalizedPath
    guard sandbox.mount(holding: plain) == nil, let target = view?.resolve(path)?.path, target != plain else {
      return [plain]
    }
    return [plain, target]
  }

  /// Where on the host a file must be for the task to see it at a path. The first hides the others.
  private func hostPaths(_ path: String) -> [String] {
    if let mount = sandbox.mount(holding: path) {
      guard case .bind(let source) = mount.source, let inside = path.path(below: mount.target) else { return [] }
      return [(source + "/" + inside).normalizedPath]
    }
    guard let root = sandbox.root else { return [path] }
    return root.image == nil ? [root.taskDirectory + path, path] : []
  }

  private func absolute(_ path: String) -> String {
    if path.isAbsolutePath { return path }
    let command: Command = sandbox.command
    let directory: String = command.workingDirectory ?? (sandbox.root == nil ? command.taskDirectory : nil) ?? "/"
    return (directory + "/" + path).normalizedPath
  }
}

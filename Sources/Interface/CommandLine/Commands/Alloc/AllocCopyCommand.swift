internal import Artifact
internal import Codec
internal import Glibc
internal import Linux
internal import Model

let allocCopy = Command(
  path: ["alloc", "cp"], arguments: "<source> <destination>",
  summary: "Copy a file or directory into or out of a running task",
  details: """
    One of the two is <allocation>:<path>, with the path as the task sees it. If
    the destination is a directory, the source is copied into it. A source that
    ends in "/." stands for the entries of that directory.

    The files are read and written by the task's user, as with `alloc exec`. The
    task's image needs no program for that, except tar and test under gVisor.
    """,
  flags: [.value("task", "name", "The task. Required if the allocation has several.")] + someAllocationFlags,
  completes: .files
) { invocation in
  try invocation.expectArguments(2...2)
  let (source, destination) = (CopyPlace(invocation.arguments[0]), CopyPlace(invocation.arguments[1]))
  guard let target = source.allocation ?? destination.allocation,
    source.allocation == nil || destination.allocation == nil,
    !source.path.isEmpty, !destination.path.isEmpty
  else {
    throw UsageError(
      "alloc cp takes one <allocation>:<path> and one local path, which begins with ./ if it has a colon")
  }
  let intent: Intent = source.allocation == nil ? .changing : .reading
  let allocation: Allocation = try givenAllocation(target, task: invocation.parsed.value("task"), intent, invocation)
  let copy: TaskCopy = TaskCopy(
    source: source, destination: destination, allocation: allocation,
    task: try chosenTask(allocation, invocation.parsed.value("task")), invocation: invocation)
  CurrentProcess.ignoreBrokenPipes()
  if source.allocation == nil { try copy.upload() } else { try copy.download() }
  return 0
}

/// An argument of `alloc cp`.
private struct CopyPlace: Sendable {
  /// Nil for this host.
  var allocation: String?
  var path: String

  init(_ text: String) {
    path = text
    guard !text.hasPrefix("/"), !text.hasPrefix("."), let (before, after) = text.cut(atFirst: ":"), !before.isEmpty
    else { return }
    (allocation, path) = (before, after)
  }

  /// The directory that holds it and its name there. A path that ends in "." or ".." is its own directory, without a name.
  var parts: (folder: String, name: EntryPath) {
    let components: [[UInt8]] = path.utf8.split(separator: UInt8(ascii: "/")).map { Array($0) }
    guard let last = components.last, last != EntryPath.parent, !EntryPath(bytes: last).isEmpty else {
      return (path, EntryPath(""))
    }
    return ((path.isAbsolutePath ? "/" : "./") + EntryPath(path).directory.description, EntryPath(bytes: last))
  }
}

/// The commands that do the task's side of a copy.
private enum CopyTools {
  /// The task's own `tar` and `test`.
  case task
  /// The node's program for an image without them (`FileTool` of the supervisor).
  case node

  private static let nodeTool: String = "serai:files"

  func isDirectory(_ path: String) -> [String] {
    self == .task ? ["test", "-d", path] : [Self.nodeTool, "is-directory", path]
  }

  func isFile(_ path: String) -> [String] { self == .task ? ["test", "-f", path] : [Self.nodeTool, "is-file", path] }

  func pack(_ name: String, in folder: String) -> [String] {
    self == .task ? ["tar", "-c", "-f", "-", "-C", folder, name] : [Self.nodeTool, "pack", folder, name]
  }

  /// -o: the files belong to the task's user, also if that is root.
  func unpack(in folder: String) -> [String] {
    self == .task ? ["tar", "-x", "-o", "-f", "-", "-C", folder] : [Self.nodeTool, "unpack", folder]
  }
}

/// Copies by a tar stream between this process and a command in the task.
private struct TaskCopy: Sendable {
  let source: CopyPlace
  let destination: CopyPlace
  let allocation: Allocation
  let task: String
  let invocation: Invocation

  private var tree: TreeCopy { TreeCopy(of: source.path) { invocation.terminal.printError($0) } }
  private var session: RemoteSession { RemoteSession(hasInput: false, escape: nil, terminal: invocation.terminal) }

  func upload() throws {
    let file: OpenFile = OpenFile(try FileDescriptor.open(source.path, [.readOnly, .nonBlocking]))
    guard [.regular, .directory].contains(try file.descriptor.status().kind) else {
      throw CommandFailure("\(source.path) is neither a file nor a directory: pipe it into `alloc exec` instead")
    }
    let tools: CopyTools = try tools(needing: ["tar", "test"])
    let answer: Int32 = try run(tools.isDirectory(destination.path), in: session)
    if answer != 1 { try check(answer, of: "test") }
    let (folder, name) = try target(isFolder: answer == 0)
    // tar would delete the file.
    if try file.descriptor.status().kind == .directory,
      try run(tools.isFile("\(folder)/\(name)"), in: self.session) == 0
    {
      throw CommandFailure(
        "\"\(name)\" in \(folder) is a file, which a directory does not replace: choose another name")
    }
    let pipe: (read: Int32, write: Int32) = try Pipe().release()
    var session: RemoteSession = RemoteSession(hasInput: true, escape: nil, terminal: invocation.terminal)
    session.input = OpenFile(FileDescriptor(adopting: pipe.read))
    let packing: Side = try Side(owning: pipe.write) { try tree.pack(file, as: name, to: $0) }
    let status: Int32 = try run(tools.unpack(in: folder), in: session)
    if let error = packing.failure.value { throw error }
    try check(status, of: "tar")
    try packing.wait()
  }

  func download() throws {
    let (folder, name) = try target(isFolder: (try? LocalFile.isFolder(destination.path)) == true)
    guard try LocalFile.isFolder(folder) else { throw CommandFailure("\(folder) is not a directory") }
    let tools: CopyTools = try tools(needing: ["tar"])
    let pipe: (read: Int32, write: Int32) = try Pipe().release()
    let output: OpenFile = OpenFile(FileDescriptor(adopting: pipe.write))
    var session: RemoteSession = session
    session.outputs[STDOUT_FILENO] = output
    let unpacking: Side = try Side(owning: pipe.read) {
      try tree.unpack($0, root: source.parts.name, as: name, in: folder)
    }
    let status: Result<Int32, any Error> = Result {
      try run(tools.pack("./\(source.parts.name)", in: source.parts.folder), in: session)
    }
    if let error = unpacking.failure.value { throw error }
    // Ends the stream, whoever still holds the session.
    let null: FileDescriptor = try FileDescriptor.open("/dev/null", [.writeOnly])
    try CurrentProcess.place(null.number, at: output.descriptor.number)
    let unpacked: Result<Void, any Error> = Result { try unpacking.wait() }
    try check(try status.get(), of: "tar")
    try unpacked.get()
  }

  /// The task's own programs are preferred: they work with every driver.
  private func tools(needing programs: [String]) throws -> CopyTools {
    let null: OpenFile = .init(try FileDescriptor.open("/dev/null", [.writeOnly]))
    var silent: RemoteSession = session
    silent.outputs = [STDOUT_FILENO: null, STDERR_FILENO: null]

    // Without arguments, each only complains.
    return try programs.contains { Self.isAbsence(try run([$0], in: silent)) } ? .node : .task
  }

  /// Whether a status says that the command was not found, or could not be executed. gVisor's is 128.
  private static func isAbsence(_ status: Int32) -> Bool { (126...128).contains(status) }

  /// The directory that the copy goes into, and its name there.
  private func target(isFolder: Bool) throws(CommandFailure) -> (folder: String, name: EntryPath) {
    if isFolder { return (destination.path, source.parts.name) }
    guard !destination.path.hasSuffix("/"), !destination.parts.name.isEmpty else {
      throw CommandFailure("There is no directory \(destination.path): create it, or name the copy itself")
    }
    return destination.parts
  }

  private func run(_ command: [String], in session: RemoteSession) throws -> Int32 {
    try session.run(hasTerminal: false) {
      try await invocation.client.webSocket(
        "/v1/client/allocation/\(allocation.id)/exec", ["command": JSON.text(command), "task": task],
        namespace: allocation.namespace)
    }
  }

  private func check(_ status: Int32, of program: String) throws(CommandFailure) {
    if Self.isAbsence(status) {
      throw CommandFailure(
        "Task \"\(task)\" lacks tar or test, and its driver, gVisor or its node's release cannot copy without them: "
          + "add them to its image, or read files with `alloc fs`")
    }
    if status != 0 {
      throw CommandFailure("The copy is incomplete: \(program) in the task ended with status \(status)")
    }
  }
}

/// A thread that packs into a pipe or unpacks from it.
private struct Side {
  /// Set before the pipe is closed.
  let failure: Mutexed<(any Error)?>
  private let thread: JoinableThread

  init(owning number: Int32, _ work: @escaping @Sendable (OpenFile) throws -> Void) throws {
    let failure: Mutexed<(any Error)?> = Mutexed(nil)
    self.failure = failure
    thread = try JoinableThread(stackBytes: 8 << 20) {
      let pipe: OpenFile = OpenFile(FileDescriptor(adopting: number))
      defer { withExtendedLifetime(pipe) {} }
      do { try work(pipe) } catch { failure.value = error }
    }
  }

  func wait() throws {
    thread.join()
    if let error = failure.value { throw error }
  }
}

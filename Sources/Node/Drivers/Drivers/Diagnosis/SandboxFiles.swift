internal import Async
internal import Isolation
internal import Linux

/// Reads the files of a task that does not run, as untrusted input: no link leads out of the task's root or a mount, and only
/// regular files are opened. Calls block.
struct SandboxFiles {
  private let sandbox: Sandbox
  /// Nil for a task that sees the host's files.
  private let view: RootView?

  init(of sandbox: Sandbox) {
    self.sandbox = sandbox
    view = sandbox.root.map { RootView(of: $0) }
  }

  func file(at path: String) -> TaskFile {
    guard let view else { return Self.file { () throws(SystemError) in try FileDescriptor.open(path, [.path]) } }

    let resolved: String = sandbox.mount(holding: path) == nil ? view.resolve(path)?.path ?? path : path
    guard let mount = sandbox.mount(holding: resolved) else { return fileBelowMounts(at: path) }
    guard case .bind(let source) = mount.source, let inside = resolved.path(below: mount.target) else {
      return .unknown
    }

    // Below the trusted part of the source, a task may have put links.
    let base: String = mount.trustedPrefix ?? source
    guard let untrusted = source.path(below: base) else { return .unknown }
    let relative: String = [untrusted, inside].filter { !$0.isEmpty }.joined(separator: "/")
    return Self.file { () throws(SystemError) in
      if relative.isEmpty { return try FileDescriptor.open(base, [.path]) }
      if inside.pathSegments.contains("..") { throw SystemError("open", path, .crossDevice) }
      return try FileDescriptor.open(base, [.path, .directory])
        .open(beneath: relative, [.path], resolve: [.beneath, .noSymlinks, .noMagicLinks])
    }
  }

  func fileBelowMounts(at path: String) -> TaskFile {
    guard let view, let entry = view.resolve(path), !entry.path.isOfRuntime else { return .unknown }
    guard let status = entry.status else {
      return view.place(of: path)?.status?.kind == .symbolicLink ? .brokenLink : .missing
    }
    return Self.file(status) { view.open(path) }
  }

  /// - Parameter locate: opens the path with O_PATH, which has no effect on a device or a pipe.
  private static func file(_ locate: () throws(SystemError) -> FileDescriptor) -> TaskFile {
    do throws(SystemError) {
      let place: OpenFile = .init(try locate())
      return file(try place.descriptor.status()) { RootView.reopen(place) }
    } catch {
      return error.errno == .noSuchFile ? .missing : .unknown
    }
  }

  private static func file(_ status: FileStatus, open: () -> OpenFile?) -> TaskFile {
    if status.kind == .directory { return .directory }
    guard status.kind == .regular else { return .unknown }

    // What cannot be executed is not read, nor is what has no size: a read of such a file of the kernel may wait for ever.
    guard status.permissions & 0o111 != 0, status.size > 0 else {
      return .regular(permissions: status.permissions, head: [])
    }
    guard let head = try? open()?.descriptor.read(upTo: ProgramFormat.headBytes, at: 0) else { return .unknown }
    return .regular(permissions: status.permissions, head: head)
  }
}

extension Sandbox {
  /// Why its command cannot be executed, as far as its files tell.
  func programFault() async -> ProgramFault? {
    await BlockingPool.mounts.run {
      let files: SandboxFiles = .init(of: self)
      return ProgramInspection(sandbox: self, file: files.file(at:), fileBelowMounts: files.fileBelowMounts(at:))
        .faultOfFailedStart
    }
  }
}

internal import Glibc
import Linux

/// The paths of the root in which runsc runs. It is a file system in memory, and the container sees nothing of it.
public enum RuntimeRoot {
  /// The container's root.
  public static let image: String = "/rootfs"
  static let program: String = "/runsc"
  /// Since mid-2026 runsc executes programs from this folder, which it expects beside itself.
  static let helpers: String = "/gvisor-bin"
  /// The OCI bundle, runsc's state, and the files of commands.
  static let state: String = "/run"
  /// Where the next agent looks for a running task's secrets.
  static let secrets: String = "/secrets"
  /// Where runsc builds the root of gVisor's kernel.
  static let temporary: String = "/tmp"
  /// A user namespace may mount a procfs only while it sees one of which nothing is covered.
  static let wholeProc: String = "/whole-proc"
}

extension Child {
  /// Replaces `root` by the root of runsc, and moves the container's root into that.
  mutating func makeRuntimeRoot(program: String, memoryBytes: UInt64?) throws(SystemError) {
    let image: OpenFile = try rootFile()
    let secrets: DetachedMount = try .clone(try openInImage(RuntimeRoot.secrets, directory: true), recursive: false)

    let memory: DetachedMount = try .temporary([("mode", "755")] + taskOwner, [.noSetuid, .noDevices])
    try stage(memory)
    root = OpenFile(memory.intoDescriptor())

    try DetachedMount.attach(mountOf: image.descriptor, to: try openInImage(RuntimeRoot.image, directory: true))
    try secrets.attach(to: try openInImage(RuntimeRoot.secrets, directory: true))
    for path in [RuntimeRoot.state, RuntimeRoot.temporary] { try ensureInImage(directory: path) }

    try mountProgram(program, at: RuntimeRoot.program, isDirectory: false)
    let helpers = Files.parent(of: program) + RuntimeRoot.helpers
    if Files.exists(helpers) { try mountProgram(helpers, at: RuntimeRoot.helpers, isDirectory: true) }

    if let memoryBytes { try showAsTotalMemory(memoryBytes) }
  }

  private func mountProgram(_ source: String, at target: String, isDirectory: Bool) throws(SystemError) {
    let mount = try DetachedMount.clone(path: source, recursive: false)
    try mount.set([.readOnly, .noSetuid, .noDevices])
    try mount.attach(to: try openInImage(target, directory: isDirectory))
  }

  /// runsc does not manage the cgroup, so it would tell the container of all memory that /proc/meminfo names.
  private func showAsTotalMemory(_ bytes: UInt64) throws(SystemError) {
    guard let proc else { return }
    let whole: DetachedMount = try .create(type: "proc", attributes: [.noSetuid, .noDevices, .noExecute])
    try whole.attach(to: try openInImage(RuntimeRoot.wholeProc, directory: true))

    let file: FileDescriptor = try rootFile().descriptor.open(beneath: "meminfo", [.writeOnly, .create])
    try file.writeAll(Array("MemTotal: \(bytes >> 10) kB\n".utf8))
    try file.setPermissions(0o444)
    try DetachedMount.clone(file, recursive: false).attach(toKernelPath: "meminfo", in: proc.descriptor)
  }

  mutating func enterImage() throws(SystemError) {
    root = OpenFile(try FileDescriptor.open("/", [.path, .directory]))
    try Self.changeRoot(to: try FileDescriptor.open(RuntimeRoot.image, [.path, .directory]))
  }

  func leaveImage() throws(SystemError) { try Self.changeRoot(to: try rootFile().descriptor) }

  private static func changeRoot(to directory: borrowing FileDescriptor) throws(SystemError) {
    try CurrentProcess.changeDirectory(directory)
    guard chroot(".") == 0 else { throw SystemError("chroot", "", Errno(rawValue: errno)) }
  }
}

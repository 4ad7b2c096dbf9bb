internal import Codec
internal import Linux

/// Keeps the host's users out of dynamic volumes, where a task's root can leave set-user-id files and device nodes. A task can
/// change the mode of its volume, so it is a directory above that is closed. Calls block.
struct VolumeShelter {
  /// `host_volumes_dir`.
  let directory: String

  /// For a `directory` that others use too.
  private var inner: String { directory + "/private" }

  /// Makes `directory`, and closes it if it holds nothing but volumes.
  func prepare() throws(SystemError) {
    try Files.makeDirectories(Files.parent(of: directory), permissions: 0o711)
    try Files.makeDirectories(directory, permissions: 0o700)
    let folder = try FileDescriptor.open(directory, [.readOnly, .directory])
    if try folder.status().permissions & 0o077 == 0 { return }
    let names: [String] = try folder.entries().map(\.name).filter { !["private", "lost+found"].contains($0) }
    guard names.allSatisfy({ Identifier(String($0.prefix(36))) != nil }) else { return }
    try folder.setPermissions(0o700)
  }

  /// The places where a volume may be.
  func paths(of id: Identifier) -> [String] { ["\(directory)/\(id)", "\(inner)/\(id)"] }

  /// Where a volume is; nil if it has no directory.
  func existingPath(of id: Identifier) -> String? { paths(of: id).first { Files.exists($0) } }

  /// Where a volume is, or is to be made.
  func path(of id: Identifier) throws(SystemError) -> String {
    if let existing = existingPath(of: id) { return existing }
    try prepare()
    if try FileStatus.of(directory).permissions & 0o077 == 0 { return "\(directory)/\(id)" }
    try Files.makeDirectories(inner, permissions: 0o700)
    let folder = try FileDescriptor.open(inner, [.readOnly, .directory, .noFollow])
    try folder.setPermissions(0o700)
    return "\(inner)/\(id)"
  }
}

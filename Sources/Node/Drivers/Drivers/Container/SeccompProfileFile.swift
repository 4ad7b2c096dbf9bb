internal import Codec
internal import Linux

/// The file that `security_opt = ["seccomp=/path"]` names. Any job may name any path, so all that it learns is whether a
/// profile is there.
enum SeccompProfileFile {
  /// Where only the operator makes symbolic links. Through one of its own, a job could test for a directory of the host.
  private static let operatorDirectories: [String] = ["/etc", "/usr"]

  /// Blocks.
  static func read(_ name: String, followsAllLinks: Bool) throws(SystemError) -> String {
    let path: String = name.normalizedPath
    let followsLinks: Bool = followsAllLinks || operatorDirectories.contains { path.path(below: $0) != nil }
    guard let text = try? text(at: path, resolve: [.inRoot, followsLinks ? .noMagicLinks : .noSymlinks]),
      (try? JSON.decode(JSONValue.self, from: text))?["defaultAction"] != nil
    else {
      throw SystemError(
        "read seccomp profile", name, .notPermitted, advice: "this node has no profile in Docker's JSON format there")
    }
    return text
  }

  private static func text(at path: String, resolve: ResolveFlags) throws(SystemError) -> String? {
    // Opening a device can already act on it, and reading /proc/kmsg takes its lines from the host's log.
    let object = try FileDescriptor.open("/", [.path, .directory]).open(beneath: path, [.path], resolve: resolve)
    let status: FileStatus = try object.status()
    guard status.kind == .regular, status.size > 0 else { return nil }
    let file = try FileDescriptor.open("/proc/self/fd/\(object.number)", [.readOnly, .nonBlocking])
    _ = consume object
    return String(decoding: try file.readAll(limit: 1 << 20), as: UTF8.self)
  }
}

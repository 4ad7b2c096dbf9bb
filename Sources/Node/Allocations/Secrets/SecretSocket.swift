package import Drivers
internal import Glibc
package import HTTP
internal import Linux
internal import Workload

extension HTTPServer {
  /// Adds a Unix socket in a task's `secrets`. The task owns the directory, so no link in it is followed.
  package func listen(inSecretsOf directories: TaskDirectories, as file: String, peer: String) throws -> HTTPListener {
    let parent = try FileDescriptor.open(
      directories.secretsMount?.path ?? directories.task, [.path, .directory, .noFollow])
    let secrets = try parent.open(
      beneath: directories.secretsMount == nil ? "secrets" : ".", [.path, .directory, .noFollow])
    // An earlier attempt may have left one. If anything else stays in the way, binding says so.
    try? secrets.remove(file)
    // This form also fits the 107 bytes of a socket's address, however long the directory's path is.
    let listener = try listen(atUnixPath: "/proc/self/fd/\(secrets.number)/\(file)", peer: peer)
    let socket = try secrets.open(beneath: file, [.path, .noFollow])
    // The directory's permissions decide who can connect.
    guard try socket.status().kind == .socket, chmod("/proc/self/fd/\(socket.number)", 0o666) == 0 else {
      throw ClientError(.system, "failed to set the permissions of secrets/\(file)")
    }
    return listener
  }
}

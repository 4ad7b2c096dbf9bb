internal import Codec
internal import Isolation
internal import Linux

/// The directory of one attempt of a container, below `TaskDirectories.containers`:
///
///     <attempt>/upper, work, root             the writable layer, made by the sandbox
///     <attempt>/volumes                       the image's and other anonymous volumes
///     <attempt>/hosts, hostname, resolv.conf  mounted into /etc
///     <attempt>/container.json                the image and the labels, for the node's operator
enum ContainerDirectory {
  /// Writes the files of an attempt. What an earlier call for the same attempt wrote may be in use, and stays. Blocks.
  static func create(for task: TaskStart, mounts: [Mount], hostname: String, description: JSONValue)
    throws(SystemError)
  {
    try Files.makeDirectories(task.containerLayer, permissions: 0o700)
    for case .bind(let path) in mounts.map(\.source) where path.path(below: task.containerVolumes) != nil {
      try Files.makeDirectories(path)
    }
    if Files.exists(task.containerFile("container.json")) { return }
    var files: [(name: String, content: [UInt8])] = [("hostname", Array("\(hostname)\n".utf8))]
    if let path = task.network.hostsFile { files.append(("hosts", try Files.read(path))) }
    if let path = task.network.resolverFile { files.append(("resolv.conf", try Files.read(path))) }
    files.append(("container.json", Array(JSON.text(description).utf8)))
    for (name, content) in files {
      let file = try FileDescriptor.open(task.containerFile(name), [.writeOnly, .create, .truncate, .noFollow])
      try file.setPermissions(0o644)
      try file.writeAll(content)
    }
  }

  /// Removes the directories of all attempts; none of them runs. Blocks.
  static func removeAll(_ directories: TaskDirectories) throws(SystemError) {
    try Files.removeTree(directories.containers)
  }
}

internal import Codec
internal import Glibc
internal import Linux
internal import Model

private let placeFlags: [Flag] = [
  .value("node", "node", "The volume's node, where several have one of that name."),
  .bool("static", "The volume is a host_volume block in the configuration of -node."),
]

let volumeExport = Command(
  path: ["volume", "export"], arguments: "<volume> <file or ->", summary: "Save a host volume's data as a tar archive",
  details: """
    The archive shows one moment: allocations that may write to the volume are
    frozen, briefly if the node has reflinks or space for a temporary copy.
    A file of that name is replaced, but only by a whole archive.
    """,
  flags: placeFlags + [.bool("live", "Freeze nothing. A database may not start from such an archive.")],
  completes: .files
) { invocation in
  try invocation.expectArguments(2...2)
  let file: String = invocation.arguments[1]
  if file == "-", invocation.terminal.isScreen { throw UsageError("standard output is a terminal: name a file") }

  let session: VolumeArchiveSession = try .init("export", invocation)
  let status: VolumeArchiveStatus = try writing(file) { output in try session.download(to: output)
  }

  let milliseconds: Int64 = status.frozenFor.count / 1_000_000
  session.finish("Exported", status.frozenFor == .zero ? "" : "; its tasks were frozen for \(milliseconds) ms")
  return 0
}

let volumeImport = Command(
  path: ["volume", "import"], arguments: "<volume> <file or ->",
  summary: "Fill an empty host volume from a tar archive",
  details: """
    The archive may be compressed with gzip, zstd, xz or bzip2. A volume that is
    in use or not empty is refused, and a failure leaves the volume empty.
    """,
  flags: placeFlags, completes: .files
) { invocation in
  try invocation.expectArguments(2...2)
  let file: String = invocation.arguments[1]
  let input: OpenFile = file == "-" ? OpenFile(try .duplicate(of: STDIN_FILENO)) : OpenFile(try .open(file))

  // An import that has begun and failed would leave the volume unavailable.
  guard try input.descriptor.status().kind != .directory else {
    throw CommandFailure(
      "\(file) is a directory: pipe the output of `tar -C <directory> -c .` in, and give - as the file")
  }

  let session: VolumeArchiveSession = try .init("import", invocation)
  try session.upload(from: input)
  session.finish("Imported", "")
  return 0
}

/// A failure must not cost the last backup, so a regular file gets its name only when it is whole and durable.
private func writing<Value>(_ path: String, _ body: (OpenFile) throws -> Value) throws -> Value {
  if path == "-" { return try body(OpenFile(try .duplicate(of: STDOUT_FILENO))) }
  if let kind = (try? FileStatus.of(path))?.kind, kind != .regular {
    return try body(OpenFile(try .open(path, .writeOnly)))
  }

  let target: String = Files.exists(path) ? try LocalFile.realPath(path) : path
  let partial: String = "\(target).\(getpid()).partial"
  let output: OpenFile = .init(try .open(partial, [.writeOnly, .create, .exclusive]))
  defer { try? Files.remove(partial) }

  let value: Value = try body(output)
  try output.descriptor.synchronize()
  try Files.rename(partial, to: target)
  try FileDescriptor.open(Files.parent(of: target), .directory).synchronize()
  return value
}

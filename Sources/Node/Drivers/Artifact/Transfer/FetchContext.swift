internal import Linux

/// What every step of one attempt at an artifact needs.
struct FetchContext: Sendable {
  /// How messages name the artifact.
  let what: String
  let limits: ArtifactLimits
  /// Whether any certificate of a server is accepted.
  let isInsecure: Bool
  let isCancelled: @Sendable () -> Bool

  func checkCancellation() throws(ArtifactError) {
    if isCancelled() { throw ArtifactError(.cancelled, "\(what): no longer wanted") }
  }

  /// An error for content that is not what was asked for.
  func refusal(_ problem: String) -> ArtifactError { ArtifactError(.refused, "\(what): \(problem)") }

  func tooLarge(_ limit: Int64, isUnpacked: Bool) -> ArtifactError {
    refusal(
      "\(isUnpacked ? "unpacked " : "")it is larger than the \(limit) bytes that it may have: raise the node's limit, "
        + "or ephemeral_disk where the node enforces it")
  }

  /// Runs system calls and names the artifact in their error.
  func system<Value: ~Copyable>(_ work: () throws(SystemError) -> Value) throws(ArtifactError) -> Value {
    do throws(SystemError) { return try work() } catch { throw ArtifactError(error, what) }
  }

  func append(_ bytes: [UInt8], to file: OpenFile) throws(ArtifactError) {
    try checkCancellation()
    try system { () throws(SystemError) in try file.descriptor.writeAll(bytes) }
  }

  /// Passes the rest of a file to a sink.
  func read(_ file: OpenFile, into sink: Extraction.Sink) throws(ArtifactError) {
    while true {
      let bytes = try system { () throws(SystemError) in try file.descriptor.read(upTo: 64 << 10) }
      if bytes.isEmpty { return }
      try sink(bytes)
    }
  }

  /// Opens a file or directory of this host, if the operator allows jobs to read it.
  func open(hostPath path: String, as kind: FileStatus.Kind) throws(ArtifactError) -> OpenFile {
    for root in limits.hostPaths where root.hasPrefix("/") {
      guard let rest = EntryPath(path).relative(to: EntryPath(root)) else { continue }
      return try system { () throws(SystemError) in
        let file =
          rest.isEmpty
          ? try FileDescriptor.open(root, [.readOnly, .noFollow, .nonBlocking])
          : try FileDescriptor.open(root, [.path]).open(beneath: rest.description, [.readOnly, .nonBlocking])
        guard try file.status().kind == kind else {
          let advice = kind == .regular ? "it is no regular file" : "it is no directory"
          throw SystemError("read", path, .invalidArgument, advice: advice)
        }
        return OpenFile(file)
      }
    }
    throw ArtifactError(
      .invalid,
      "\(what): this node lets no job read this path of its own file system: the client's option "
        + "artifact.allow_host_paths names those that may be")
  }
}

import Linux

// The first content of a named volume.
extension Child {
  private static let mostLevels: Int = 128

  /// Copies the image's directory into a volume that is empty, with owners and modes.
  func fill(_ volume: borrowing FileDescriptor, from image: borrowing FileDescriptor) throws(SystemError) {
    let target = try volume.open(beneath: ".", [.readOnly, .directory])
    guard try target.entries(limit: 1).isEmpty else { return }
    let source = try image.open(beneath: ".", [.readOnly, .directory])
    try asTaskRoot { () throws(SystemError) in try Self.copy(directory: source, to: target, level: 0) }
  }

  private static func copy(
    directory source: borrowing FileDescriptor, to target: borrowing FileDescriptor, level: Int
  ) throws(SystemError) {
    guard level < mostLevels else {
      throw SystemError("fill volume", "", .nameTooLong, advice: "the image nests more than \(mostLevels) directories")
    }
    for entry in try source.entries() {
      let name: ExactPath = entry.exactName
      let status: FileStatus = try source.status(of: name)
      switch status.kind {
      case .directory:
        try copy(
          directory: try source.open(beneath: name, [.readOnly, .directory]), to: try target.ensureDirectory(name),
          level: level + 1)
      case .regular:
        try copy(
          file: try source.open(beneath: name, [.readOnly, .nonBlocking]),
          to: try target.open(beneath: name, [.writeOnly, .create, .truncate, .nonBlocking]))
      case .symbolicLink:
        try target.makeSymbolicLink(name, to: try source.readExactLink(name))
        try target.open(beneath: name, [.path, .noFollow]).setOwner(uid: status.uid, gid: status.gid)
      default:
        // Devices, pipes and sockets hold no data.
        continue
      }
    }
    try copyOwnerAndMode(of: source, to: target)
  }

  private static func copy(file source: borrowing FileDescriptor, to target: borrowing FileDescriptor)
    throws(SystemError)
  {
    while true {
      let bytes: [UInt8] = try source.read(upTo: 1 << 17)
      if bytes.isEmpty { break }
      try target.writeAll(bytes)
    }
    try copyOwnerAndMode(of: source, to: target)
  }

  private static func copyOwnerAndMode(of source: borrowing FileDescriptor, to target: borrowing FileDescriptor)
    throws(SystemError)
  {
    let status: FileStatus = try source.status()
    try target.setOwner(uid: status.uid, gid: status.gid)
    try target.setPermissions(status.permissions)
  }
}

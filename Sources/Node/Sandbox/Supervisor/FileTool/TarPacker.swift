internal import Glibc
internal import Linux

/// Writes a file or a directory as a tar stream. No link is followed.
struct TarPacker {
  private static let pieceBytes: Int = 128 << 10
  private static let separator: UInt8 = .init(ascii: "/")

  let output: OpenFile

  /// - Parameter warn: is told of each entry that cannot be read. The others are packed all the same.
  /// - Returns: whether nothing was left out.
  func pack(_ root: [UInt8], warn: (SystemError) -> Void) throws(SystemError) -> Bool {
    var isWhole: Bool = true
    var pending: [[UInt8]] = [root]

    while let path = pending.popLast() {
      let entry: (header: TarHeader, file: OpenFile?, names: [[UInt8]])
      do { entry = try look(at: path) } catch {
        warn(error)
        isWhole = false
        continue
      }

      try output.descriptor.writeAll(entry.header.encoded)
      if let file = entry.file { try copy(file, entry.header) }
      let folder: [UInt8] = path.last == Self.separator ? path : path + [Self.separator]
      pending += entry.names.map { folder + $0 }
    }

    try output.descriptor.writeAll([UInt8](repeating: 0, count: 2 * TarHeader.blockBytes))
    return isWhole
  }

  private func look(at path: [UInt8]) throws(SystemError) -> (header: TarHeader, file: OpenFile?, names: [[UInt8]]) {
    var status: stat = .init()
    try callWithPath("stat", path) { lstat($0, &status) }
    var header: TarHeader = .init(
      kind: .pipe, path: path, permissions: status.st_mode & 0o777, modified: Int64(status.st_mtim.tv_sec))

    switch status.st_mode & S_IFMT {
    case S_IFREG:
      header.kind = .file
      header.size = Int64(status.st_size)
      return (header, try open(path), [])
    case S_IFDIR:
      header.kind = .directory
      return (header, nil, try open(path).descriptor.entries().map(\.exactName.utf8))
    case S_IFLNK:
      var target: [CChar] = .init(repeating: 0, count: Int(PATH_MAX))
      let count: Int32 = try callWithPath("readlink", path) { Int32(readlink($0, &target, Int(PATH_MAX))) }
      header.kind = .symbolicLink
      header.target = target.prefix(Int(count)).map { UInt8(truncatingIfNeeded: $0) }
      return (header, nil, [])
    default: return (header, nil, [])
    }
  }

  /// It does not wait, in case a pipe has taken the name since it was looked at.
  private func open(_ path: [UInt8]) throws(SystemError) -> OpenFile {
    let number: Int32 = try callWithPath("open", path) { Glibc.open($0, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY) }
    return OpenFile(FileDescriptor(adopting: number))
  }

  private func copy(_ file: OpenFile, _ header: TarHeader) throws(SystemError) {
    var left: Int64 = header.size
    while left > 0 {
      let piece: [UInt8] = try file.descriptor.read(upTo: Int(min(left, Int64(Self.pieceBytes))))
      // The stream ends here, so that the receiver does not take the file for whole.
      guard !piece.isEmpty else {
        throw SystemError("read", ExactPath(bytes: header.path).description, .busy, advice: "it shrank: copy it again")
      }
      try output.descriptor.writeAll(piece)
      left -= Int64(piece.count)
    }
    try output.descriptor.writeAll([UInt8](repeating: 0, count: TarHeader.padding(after: header.size)))
  }
}

internal import Glibc
internal import Linux

/// Unpacks the tar stream that `alloc cp` sends. Everything gets this process's user as its owner.
struct TarUnpacker {
  private static let pieceBytes: Int = 128 << 10
  private static let separator: UInt8 = .init(ascii: "/")

  let input: OpenFile

  func unpack(in folder: [UInt8]) throws(SystemError) {
    var newDirectories: [TarHeader] = []

    while var header = try nextHeader() {
      guard !header.path.split(separator: Self.separator).contains(where: { $0.elementsEqual("..".utf8) }) else {
        throw damage("a path leads out of the destination")
      }
      header.path = folder + [Self.separator] + header.path

      switch header.kind {
      case .file: try writeFile(header)
      case .symbolicLink: try makeLink(header)
      case .directory: if try makeDirectory(header.path) { newDirectories.append(header) }
      case .pipe, .longPath, .longTarget: throw damage("an entry is neither a file, a directory nor a link")
      }
    }

    // Last, and the innermost first: filling a directory changes its time, and its mode may forbid that.
    for header in newDirectories.reversed() { try setAttributes(header) }
    // The sender pads the archive behind its last entry.
    while try !input.descriptor.read(upTo: Self.pieceBytes).isEmpty {}
  }

  /// Nil at the archive's end.
  private func nextHeader() throws(SystemError) -> TarHeader? {
    var longTexts: [TarHeader.Kind: [UInt8]] = [:]
    while true {
      let block: [UInt8] = try read(exactly: TarHeader.blockBytes)
      if block.allSatisfy({ $0 == 0 }) { return nil }
      guard var header = TarHeader(decoding: block) else { throw damage("a header is damaged") }

      guard header.kind == .longPath || header.kind == .longTarget else {
        header.path = longTexts[.longPath] ?? header.path
        header.target = longTexts[.longTarget] ?? header.target
        return header
      }
      guard header.size <= PATH_MAX else { throw damage("a path is too long") }
      let text: [UInt8] = try read(exactly: Int(header.size) + TarHeader.padding(after: header.size))
      longTexts[header.kind] = Array(text.prefix { $0 != 0 })
    }
  }

  private func writeFile(_ header: TarHeader) throws(SystemError) {
    try removeFile(header.path)
    let number: Int32 = try callWithPath("create", header.path) { open($0, O_WRONLY | O_CREAT | O_EXCL, 0o600) }
    let file: OpenFile = .init(FileDescriptor(adopting: number))

    var left: Int64 = header.size
    while left > 0 {
      let piece: [UInt8] = try read(exactly: Int(min(left, Int64(Self.pieceBytes))))
      try file.descriptor.writeAll(piece)
      left -= Int64(piece.count)
    }
    _ = try read(exactly: TarHeader.padding(after: header.size))
    try setAttributes(header)
  }

  private func makeLink(_ header: TarHeader) throws(SystemError) {
    try removeFile(header.path)
    try callWithPath("symlink", header.path) { path in ExactPath(bytes: header.target).withPath { symlink($0, path) } }
  }

  /// - Returns: false if the directory was there, and so keeps its mode.
  private func makeDirectory(_ path: [UInt8]) throws(SystemError) -> Bool {
    var status: stat = .init()
    if (try? callWithPath("stat", path) { stat($0, &status) }) != nil, status.st_mode & S_IFMT == S_IFDIR {
      return false
    }
    try callWithPath("mkdir", path) { mkdir($0, 0o700) }
    return true
  }

  /// A new file takes the name, so that nothing is written through a link or into a running program.
  private func removeFile(_ path: [UInt8]) throws(SystemError) {
    do { try callWithPath("replace", path) { unlink($0) } } catch  where error.errno == .noSuchFile {}
  }

  private func setAttributes(_ header: TarHeader) throws(SystemError) {
    let time: timespec = .init(tv_sec: Int(header.modified), tv_nsec: 0)
    try callWithPath("chmod", header.path) { chmod($0, header.permissions) }
    try callWithPath("set the time of", header.path) { utimensat(AT_FDCWD, $0, [time, time], 0) }
  }

  private func read(exactly count: Int) throws(SystemError) -> [UInt8] {
    var bytes: [UInt8] = []
    while bytes.count < count {
      let more: [UInt8] = try input.descriptor.read(upTo: count - bytes.count)
      guard !more.isEmpty else { throw damage("it ends early") }
      bytes += more
    }
    return bytes
  }

  private func damage(_ what: String) -> SystemError { SystemError("unpack", "the copy", .protocolError, advice: what) }
}

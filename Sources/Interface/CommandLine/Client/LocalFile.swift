internal import Codec
internal import Glibc
internal import Linux

/// Files that a command names on its command line.
enum LocalFile {
  /// The first of these programs that exists, by its path or in `PATH`.
  static func program(among names: some Sequence<String>, environment: [String: String]) -> String? {
    let folders: [Substring] = (environment["PATH"] ?? "").split(separator: ":")
    let paths: [String] = names.flatMap { name in name.contains("/") ? [name] : folders.map { "\($0)/\(name)" } }
    return paths.first { access($0, X_OK) == 0 }
  }

  static func exists(_ path: String) -> Bool { Files.exists(path) }

  /// The whole file; "-" is standard input.
  /// - Parameter limit: bytes that the file may have.
  static func read(_ path: String, limit: Int = 64 << 20) throws(CommandFailure) -> [UInt8] {
    do throws(SystemError) {
      if path == "-" { return try FileDescriptor.duplicate(of: 0).readAll(limit: limit) }
      return try Files.read(path, limit: limit)
    } catch {
      throw CommandFailure("Error reading \(name(of: path)): \(error)")
    }
  }

  /// Like `read`, for a file that must be UTF-8.
  static func text(_ path: String, limit: Int = 64 << 20) throws(CommandFailure) -> String {
    let bytes: [UInt8] = try read(path, limit: limit)
    return try CommandFailure.wrapping("Error reading \(name(of: path))") { try TextFile.decode(bytes) }
  }

  private static func name(of path: String) -> String { path == "-" ? "standard input" : path }

  static func isFolder(_ path: String) throws(CommandFailure) -> Bool {
    try CommandFailure.wrapping("Error reading \(path)") { try FileStatus.of(path).kind == .directory }
  }

  /// The absolute path, without links.
  static func realPath(_ path: String) throws(CommandFailure) -> String {
    guard let resolved = realpath(path, nil) else {
      throw CommandFailure("Error reading \(path): \(String(cString: strerror(errno)))")
    }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  /// The names of what is in a folder, in their order.
  static func names(in folder: String) throws(CommandFailure) -> [String] {
    try CommandFailure.wrapping("Error reading \(folder)") {
      try FileDescriptor.open(folder, [.readOnly, .directory]).entries().map(\.name).sorted()
    }
  }

  /// Puts other bytes into a file that exists, whose mode stays: it has them whole or not at all.
  /// A link stays, and its target is changed.
  static func replace(_ path: String, _ bytes: [UInt8]) throws(CommandFailure) {
    let target = try realPath(path)
    try CommandFailure.wrapping("Error writing \(path)") {
      try Files.replace(target, with: bytes, permissions: try FileStatus.of(target).permissions)
    }
  }

  /// Makes a new file; one that exists is not touched.
  static func create(_ path: String, _ text: String) throws(CommandFailure) {
    try CommandFailure.wrapping("Error writing \(path)") {
      try FileDescriptor.open(path, [.writeOnly, .create, .exclusive], permissions: 0o644).writeAll(Array(text.utf8))
    }
  }
}

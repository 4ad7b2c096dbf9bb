internal import Linux

/// Files that a command names on its command line.
enum LocalFile {
  static func exists(_ path: String) -> Bool { Files.exists(path) }

  /// The whole file; "-" is standard input.
  /// - Parameter limit: bytes that the file may have.
  static func read(_ path: String, limit: Int = 64 << 20) throws(CommandFailure) -> [UInt8] {
    do throws(SystemError) {
      if path == "-" { return try FileDescriptor.duplicate(of: 0).readAll(limit: limit) }
      return try Files.read(path, limit: limit)
    } catch {
      throw CommandFailure("Error reading \(path == "-" ? "standard input" : path): \(error)")
    }
  }

  static func isFolder(_ path: String) throws(CommandFailure) -> Bool {
    do throws(SystemError) {
      return try FileStatus.of(path).kind == .directory
    } catch {
      throw CommandFailure("Error reading \(path): \(error)")
    }
  }

  /// The names of what is in a folder, in their order.
  static func names(in folder: String) throws(CommandFailure) -> [String] {
    do throws(SystemError) {
      return try FileDescriptor.open(folder, [.readOnly, .directory]).entries().map(\.name)
        .filter { $0 != "." && $0 != ".." }.sorted()
    } catch {
      throw CommandFailure("Error reading \(folder): \(error)")
    }
  }

  /// Puts other bytes into a file that exists, whose mode stays: it has them whole or not at all.
  static func replace(_ path: String, _ bytes: [UInt8]) throws(CommandFailure) {
    do throws(SystemError) {
      try Files.replace(path, with: bytes, permissions: try FileStatus.of(path).permissions)
    } catch {
      throw CommandFailure("Error writing \(path): \(error)")
    }
  }

  /// Makes a new file; one that exists is not touched.
  static func create(_ path: String, _ text: String) throws(CommandFailure) {
    do throws(SystemError) {
      try FileDescriptor.open(path, [.writeOnly, .create, .exclusive], permissions: 0o644).writeAll(Array(text.utf8))
    } catch {
      throw CommandFailure("Error writing \(path): \(error)")
    }
  }
}

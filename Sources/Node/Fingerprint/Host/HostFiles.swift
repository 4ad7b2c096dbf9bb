internal import Codec
internal import Glibc

/// Small files of /proc, /sys and /etc, read whole.
package enum HostFiles {
  /// The file's text, nil when it is not there or cannot be read: a fingerprint does without what a kernel lacks.
  package static func text(_ path: String, limit: Int = 4 << 20) -> String? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 16384)
    while bytes.count < limit {
      let count = read(descriptor, &chunk, chunk.count)
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { break }
      bytes += chunk[..<count]
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The number that is the whole content of a file, such as `speed` of an interface.
  static func number(_ path: String) -> Int? {
    text(path).flatMap { Int(trimmed($0.split(separator: "\n").first ?? "")) }
  }

  /// Names in a directory, sorted, without "." and ".."; empty when it cannot be read.
  package static func names(in directory: String) -> [String] {
    guard let stream = opendir(directory) else { return [] }
    defer { closedir(stream) }
    var names: [String] = []
    while let entry = readdir(stream) {
      let name = withUnsafePointer(to: &entry.pointee.d_name) { pointer in
        pointer.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
      }
      if name != "." && name != ".." { names.append(name) }
    }
    return names.sorted()
  }
}

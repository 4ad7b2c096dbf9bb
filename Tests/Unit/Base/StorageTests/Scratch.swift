import Glibc
import Synchronization

/// A folder that is removed, with all in it, when the test ends.
struct Scratch: ~Copyable {
  let path: String

  init() throws {
    var template = Array("/tmp/serai-storage-XXXXXX".utf8CString)
    guard let made = mkdtemp(&template) else { throw ScratchError(number: errno) }
    path = String(cString: made)
  }

  deinit { Scratch.remove(path) }

  /// A log that has just ended may still be preparing its next file, which then comes while the folder is emptied: so again
  /// until it is gone.
  static func remove(_ path: String) {
    for _ in 0..<100 where !removed(path) {}
  }

  private static func removed(_ path: String) -> Bool {
    if let stream = opendir(path) {
      while let entry = readdir(stream) {
        let name = withUnsafePointer(to: &entry.pointee.d_name) { tuple in
          tuple.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        }
        if name != ".", name != ".." { remove(path + "/" + name) }
      }
      closedir(stream)
      return rmdir(path) == 0 || errno != ENOTEMPTY
    }
    unlink(path)
    return true
  }
}

struct ScratchError: Error { let number: Int32 }

/// Whether this process may mount file systems.
let isRoot = geteuid() == 0

func readFile(_ path: String) -> [UInt8] {
  let descriptor = open(path, O_RDONLY | O_CLOEXEC)
  guard descriptor >= 0 else { return [] }
  defer { close(descriptor) }
  var bytes: [UInt8] = []
  var buffer = [UInt8](repeating: 0, count: 1 << 16)
  while true {
    let count = read(descriptor, &buffer, buffer.count)
    if count <= 0 { return bytes }
    bytes += buffer[..<count]
  }
}

func writeFile(_ path: String, _ bytes: [UInt8]) {
  let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
  guard descriptor >= 0 else { return }
  defer { close(descriptor) }
  var done = 0
  while done < bytes.count {
    let count = bytes.withUnsafeBytes { write(descriptor, $0.baseAddress.map { $0 + done }, $0.count - done) }
    if count <= 0 { return }
    done += count
  }
}

/// Numbers from a seed (SplitMix64), so that a failing run can be repeated.
struct SeededGenerator: RandomNumberGenerator {
  var state: UInt64
  mutating func next() -> UInt64 {
    state &+= 0x9E37_79B9_7F4A_7C15
    var z = state
    z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
    z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
    return z ^ (z >> 31)
  }
}

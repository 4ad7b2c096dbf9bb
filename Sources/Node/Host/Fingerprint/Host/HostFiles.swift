internal import Codec
internal import Glibc
internal import Linux

/// Small files of /proc, /sys and /etc, read whole.
package enum HostFiles {
  /// The file's text, nil when it is not there or cannot be read: a fingerprint does without what a kernel lacks.
  package static func text(_ path: String) -> String? { try? Files.readText(path) }

  static var mounts: [Proc.MountInfo] { (try? Proc.mounts()) ?? [] }

  /// The number that is the whole content of a file, such as `speed` of an interface.
  static func number(_ path: String) -> Int? {
    text(path).flatMap { Int(trimmed($0.split(separator: "\n").first ?? "")) }
  }

  /// Names in a directory, sorted; empty when it cannot be read.
  static func names(in directory: String) -> [String] {
    ((try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []).map(\.name).sorted()
  }
}

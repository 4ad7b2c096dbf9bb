internal import Linux

/// The path of a supervisor's control group, relative to the hierarchies' mount points.
public enum CgroupPath {
  /// Whether every part between slashes is a name of letters, digits and `-_.@:` that does not start with a dot.
  public static func isValid(_ path: String) -> Bool {
    let names = path.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    return path.utf8.count <= 1024
      && names.allSatisfy { name in
        (1...200).contains(name.count) && name.first != UInt8(ascii: ".") && name.allSatisfy(isAllowed)
      }
  }

  private static func isAllowed(_ byte: UInt8) -> Bool {
    (0x61...0x7a).contains(byte | 0x20) || (0x30...0x39).contains(byte) || "-_.@:".utf8.contains(byte)
  }

  /// Whether the group is that of a systemd scope, which systemd creates and removes.
  public static func isScope(_ path: String) -> Bool { path.hasSuffix(".scope") }

  /// How many groups, the root included, lie above the innermost scope or service of the path. They are systemd's.
  static func levelsOfSystemd(in path: String) -> Int {
    path.pathSegments.lastIndex { $0.hasSuffix(".scope") || $0.hasSuffix(".service") }.map { $0 + 1 } ?? 0
  }
}

internal import Linux

/// A path below the root of a tree. Paths sort in the order of a walk: a directory, what it holds, then its next sibling.
struct TreePath: PathBytes, Comparable, Hashable {
  static let root: TreePath = .init(".")
  private static let separator: UInt8 = .init(ascii: "/")

  let bytes: [UInt8]

  init(_ text: String) { bytes = Array(text.utf8) }
  init(bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

  var description: String { String(decoding: bytes, as: UTF8.self) }

  func withPath<Result>(_ call: (UnsafePointer<CChar>) -> Result) -> Result {
    (bytes + [0]).withUnsafeBytes { call(Array($0.bindMemory(to: CChar.self))) }
  }

  var parent: TreePath { bytes.lastIndex(of: Self.separator).map { TreePath(bytes: bytes[..<$0]) } ?? .root }
  var name: TreePath { bytes.lastIndex(of: Self.separator).map { TreePath(bytes: bytes[($0 + 1)...]) } ?? self }

  func appending(_ name: [UInt8]) -> TreePath { TreePath(bytes: bytes + [Self.separator] + name) }

  func isBelow(_ other: TreePath) -> Bool { bytes.starts(with: other.bytes + [Self.separator]) }

  /// Whether it is `place`, or leads down from there by ordinary names.
  func stays(in place: TreePath) -> Bool {
    guard isBelow(place) else { return self == place }

    let rest: ArraySlice<UInt8> = bytes.dropFirst(place.bytes.count + 1)
    return rest.split(separator: Self.separator, omittingEmptySubsequences: false).allSatisfy { name in
      !"..".utf8.starts(with: name) && !name.contains(0)
    }
  }

  static func < (left: TreePath, right: TreePath) -> Bool {
    left.bytes.lexicographicallyPrecedes(right.bytes) { ($0 == separator ? 0 : $0) < ($1 == separator ? 0 : $1) }
  }
}

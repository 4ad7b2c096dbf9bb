internal import Glibc
package import Linux

/// A path below the root of a tree. Paths sort in the order of a walk: a directory, what it holds, then its next sibling.
package struct TreePath: PathBytes, Comparable, Hashable {
  package static let root: TreePath = .init(".")
  /// The longest path that the kernel takes.
  package static let mostBytes: Int = 4095
  private static let separator: UInt8 = .init(ascii: "/")

  package let bytes: [UInt8]

  package init(_ text: String) { bytes = Array(text.utf8) }
  package init(bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

  package var description: String { String(decoding: bytes, as: UTF8.self) }

  package func withPath<Result>(_ call: (UnsafePointer<CChar>) -> Result) -> Result {
    func callWith(_ start: UnsafeRawPointer) -> Result { call(start.assumingMemoryBound(to: CChar.self)) }
    return callWith(bytes + [0])
  }

  package var parent: TreePath { lastSeparator.map { TreePath(bytes: bytes[..<$0]) } ?? .root }
  package var name: TreePath { lastSeparator.map { TreePath(bytes: bytes[($0 + 1)...]) } ?? self }

  private var lastSeparator: Int? {
    var index = bytes.count - 1
    while index >= 0, bytes[index] != Self.separator { index -= 1 }
    return index < 0 ? nil : index
  }

  var names: [TreePath] { bytes.split(separator: Self.separator).map { TreePath(bytes: $0) } }

  /// Whether this component names an entry of a directory: it is not empty, "." or "..", and has no NUL.
  var isOrdinaryName: Bool { !"..".utf8.starts(with: bytes) && memchr(bytes, 0, bytes.count) == nil }

  package func appending(_ name: [UInt8]) -> TreePath { TreePath(bytes: bytes + [Self.separator] + name) }

  package func isBelow(_ other: TreePath) -> Bool { bytes.starts(with: other.bytes + [Self.separator]) }

  /// Whether it is `place`, or leads down from there by ordinary names.
  package func stays(in place: TreePath) -> Bool {
    guard isBelow(place) else { return self == place }

    let rest: ArraySlice<UInt8> = bytes.dropFirst(place.bytes.count + 1)
    return rest.split(separator: Self.separator, omittingEmptySubsequences: false).allSatisfy {
      TreePath(bytes: $0).isOrdinaryName
    }
  }

  /// Refuses a path by which the file could not be opened again.
  package func checkLength() throws(SystemError) {
    guard bytes.count > Self.mostBytes else { return }

    let start = "\(TreePath(bytes: bytes.prefix(100)))…"
    throw SystemError("open", start, .nameTooLong, advice: "a path may have at most \(Self.mostBytes) bytes")
  }

  package static func == (left: TreePath, right: TreePath) -> Bool {
    left.bytes.count == right.bytes.count && memcmp(left.bytes, right.bytes, left.bytes.count) == 0
  }

  package static func < (left: TreePath, right: TreePath) -> Bool {
    left.bytes.lexicographicallyPrecedes(right.bytes) { ($0 == separator ? 0 : $0) < ($1 == separator ? 0 : $1) }
  }
}

package import FileTrees

/// A relative path as the kernel reads it: components of bytes, which need not be UTF-8. Empty components and "." are dropped.
package struct EntryPath: Hashable, Sendable, CustomStringConvertible {
  package var components: [[UInt8]]

  package static let parent: [UInt8] = Array("..".utf8)

  package init(components: some Sequence<[UInt8]>) { self.components = Array(components) }

  package init(bytes: [UInt8]) {
    components = bytes.split(separator: UInt8(ascii: "/")).map { Array($0) }.filter { $0 != [UInt8(ascii: ".")] }
  }

  package init(_ text: String) { self.init(bytes: Array(text.utf8)) }

  package var isEmpty: Bool { components.isEmpty }

  /// The path without its last component.
  package var directory: EntryPath { EntryPath(components: components.dropLast()) }

  /// The last component alone.
  var name: EntryPath { EntryPath(components: components.suffix(1)) }

  package var bytes: [UInt8] {
    var joined: [UInt8] = []
    for component in components {
      if !joined.isEmpty { joined.append(UInt8(ascii: "/")) }
      joined += component
    }
    return joined
  }

  /// The same path as a `TreeWriter` takes it.
  package var inTree: TreePath { isEmpty ? .root : TreePath(bytes: bytes) }

  package var description: String { String(decoding: bytes, as: UTF8.self) }

  /// Whether it has a ".." component, or a NUL byte at which the kernel would end it.
  var leavesRoot: Bool { components.contains { $0 == Self.parent || $0.contains(0) } }

  /// The rest of the path below `root`: empty for the root itself, nil for a path elsewhere.
  func relative(to root: EntryPath) -> EntryPath? {
    components.starts(with: root.components) ? EntryPath(components: components.dropFirst(root.components.count)) : nil
  }
}

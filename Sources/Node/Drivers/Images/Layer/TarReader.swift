package import Artifact
internal import CArchive
package import FileTrees
internal import Glibc
package import Linux

/// One member of a tar archive.
package struct TarEntry {
  package enum Kind {
    case file
    case directory
    case symbolicLink([UInt8])
    case hardLink([UInt8])
    /// A device or a FIFO, with the type bits of its mode.
    case node(type: UInt32, device: UInt64)
  }

  /// Without "." and "..", relative to the archive's root.
  package var path: EntryPath
  package var kind: Kind
  package var size: Int64
  package var metadata: FileMetadata
}

/// Reads an uncompressed tar stream, also one that ends right after its last file's content.
package final class TarReader {
  /// Supplies the padding and the end-of-archive blocks that some tools leave out.
  private final class Padding {
    var count: Int = 0
    var isAdded: Bool = false
  }

  private let stream: ArchiveStream
  private let padding: Padding
  private var header: OpaquePointer?

  /// Whether the stream has ended without the blocks of zeros that end an archive.
  package var lacksEndMark: Bool { padding.isAdded }

  package init(_ source: @escaping ArchiveStream.Source) throws {
    let padding = Padding()
    self.padding = padding
    stream = try ArchiveStream(memoryLimit: ArchiveStream.tarMemory) {
      if padding.isAdded { return [] }
      let chunk = try source()
      padding.count = (padding.count + chunk.count) % 512
      padding.isAdded = chunk.isEmpty
      return chunk.isEmpty ? [UInt8](repeating: 0, count: (512 - padding.count) % 512 + 1024) : chunk
    }
    archive_read_support_format_tar(stream.archive)
    try stream.open()
  }

  package func next() throws -> TarEntry? {
    // Names keep their bytes, also on a thread that has unpacked an artifact before.
    serai_archive_use_utf8(false)
    header = try stream.nextHeader()
    guard let header else { return nil }

    let path = try EntryPath(inArchive: ArchiveStream.bytes(archive_entry_pathname(header)) ?? [])
    guard let uid = UInt32(exactly: archive_entry_uid(header)), let gid = UInt32(exactly: archive_entry_gid(header)),
      uid != .max, gid != .max, archive_entry_size(header) >= 0
    else { throw ImageError(.refused, "\(path.quoted) has an owner or a size that is out of range") }

    var metadata = FileMetadata(
      owner: (uid, gid), permissions: archive_entry_perm(header) & 0o7777,
      modifiedNanoseconds: ArchiveStream.modifiedNanoseconds(of: header))
    metadata.attributes = Self.attributes(of: header)
    return TarEntry(path: path, kind: Self.kind(of: header), size: archive_entry_size(header), metadata: metadata)
  }

  /// The current entry's ACLs in text form. As under Docker, those of a layer count only as extended attributes.
  package var textACLs: [TarACL] { header.map(TarACL.all) ?? [] }

  /// Writes the current entry's content to a new file, leaving holes where it is sparse.
  package func copy(_ entry: TarEntry, to file: borrowing FileDescriptor) throws {
    var end: Int64 = 0
    while true {
      var block: UnsafeRawPointer?
      var (count, offset): (Int, Int64) = (0, 0)
      let result = try stream.call { archive_read_data_block($0, &block, &count, &offset) }
      if result == ARCHIVE_EOF { break }
      guard count > 0 else { continue }
      guard !padding.isAdded, offset >= 0, offset <= entry.size - Int64(count) else {
        throw ImageError(.refused, "the content of \(entry.path.quoted) does not have the size that its header states")
      }
      try file.writeAll(Array(UnsafeRawBufferPointer(start: block, count: count)), at: offset)
      end = offset + Int64(count)
    }
    if end < entry.size { try file.truncate(to: entry.size) }
  }

  private static func kind(of header: OpaquePointer) -> TarEntry.Kind {
    if let target = ArchiveStream.bytes(archive_entry_hardlink(header)) { return .hardLink(target) }
    switch archive_entry_filetype(header) {
    case S_IFDIR: return .directory
    case S_IFLNK: return .symbolicLink(ArchiveStream.bytes(archive_entry_symlink(header)) ?? [])
    case S_IFCHR, S_IFBLK, S_IFIFO:
      return .node(type: archive_entry_filetype(header), device: UInt64(archive_entry_rdev(header)))
    default: return .file
    }
  }

  private static func attributes(of header: OpaquePointer) -> [ExtendedAttribute] {
    var attributes: [ExtendedAttribute] = []
    var name: UnsafePointer<CChar>?
    var value: UnsafeRawPointer?
    var count = 0
    archive_entry_xattr_reset(header)
    while archive_entry_xattr_next(header, &name, &value, &count) == ARCHIVE_OK {
      guard let name = ArchiveStream.bytes(name) else { continue }
      attributes.append(ExtendedAttribute(name: name, value: Array(UnsafeRawBufferPointer(start: value, count: count))))
    }
    return attributes
  }
}

extension EntryPath {
  /// A member's name with ".." resolved as text. An absolute name counts from the archive's root.
  package init(inArchive bytes: [UInt8]) throws(ImageError) {
    let written = EntryPath(bytes: Array(bytes.prefix(TreePath.mostBytes)))
    // A directory's name may end with a slash.
    let length = bytes.last == UInt8(ascii: "/") ? bytes.count - 1 : bytes.count
    guard length <= TreePath.mostBytes else {
      throw ImageError(.refused, "\(written.quoted) is longer than \(TreePath.mostBytes) bytes")
    }

    var components: [[UInt8]] = []
    for component in written.components {
      if component != Self.parent {
        components.append(component)
      } else if components.popLast() == nil {
        throw ImageError(.refused, "\(written.quoted) leads outside the archive")
      }
    }
    self.init(components: components)
  }

  /// For messages.
  var quoted: String { "\"\(printable(description, limit: 200))\"" }
}

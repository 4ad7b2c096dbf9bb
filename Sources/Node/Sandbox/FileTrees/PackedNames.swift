internal import CFileTrees
internal import Glibc
internal import Linux

/// Names in one buffer, each known by its offset. An array for each name would take several times the memory.
struct PackedNames {
  private var bytes: [UInt8] = []

  var byteCount: Int { bytes.count }

  /// The caller's limit keeps the offsets within 32 bits.
  mutating func add(_ name: some PathBytes) -> UInt32 {
    let offset = UInt32(bytes.count)
    bytes += name.withPath { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0) + 1)) }
    return offset
  }

  subscript(offset: UInt32) -> TreePath {
    func length(in buffer: UnsafeRawPointer) -> Int { strlen(buffer.assumingMemoryBound(to: CChar.self) + Int(offset)) }

    assert(offset < bytes.count)
    return TreePath(bytes: bytes[Int(offset)..<Int(offset) + length(in: bytes)])
  }

  func sort(_ offsets: inout [UInt32]) { serai_sort_names(bytes, &offsets, offsets.count) }
}

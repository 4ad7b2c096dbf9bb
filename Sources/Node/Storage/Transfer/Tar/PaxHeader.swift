internal import Codec
internal import FileTrees
internal import Supervisor

/// The blocks before a member's content in the pax format, with GNU's records for holes and star's for attributes. Pure.
struct PaxHeader {
  static let blockBytes: Int = 512

  private static let nameBytes: Int = 100
  private static let shortNumberBytes: Int = 8
  private static let longNumberBytes: Int = 12
  private static let checksumField: Range<Int> = 148..<156
  private static let types: [ArchiveEntry.Kind: Unicode.Scalar] = [
    .hardLink: "1", .link: "2", .directory: "5", .pipe: "6",
  ]
  /// A record's key ends at the first equals sign. These are GNU tar's escapes, in the order in which they are applied.
  private static let escapes: [(plain: String, escaped: String)] = [("%", "%25"), ("=", "%3D")]

  private var records: [UInt8] = []
  private(set) var bytes: [UInt8] = []

  /// - Parameter extents: the parts of a file that are no holes, which are to follow.
  init(_ entry: ArchiveEntry, extents: [Range<Int64>]) {
    var name: [UInt8] = entry.place.bytes
    var map: [UInt8] = []
    let dataBytes: Int64 = extents.reduce(0) { $0 + Int64($1.count) }

    if dataBytes < entry.size {
      add("GNU.sparse.major", "1".utf8)
      add("GNU.sparse.minor", "0".utf8)
      add("GNU.sparse.name", name)
      add("GNU.sparse.realsize", "\(entry.size)".utf8)
      map = Self.map(of: extents + [entry.size..<entry.size])
      // A reader that knows no holes must not take the packed content for the file.
      name = Array("./GNUSparseFile.0/".utf8) + entry.place.name.bytes
    } else if name.count > Self.nameBytes {
      add("path", name)
    }
    if entry.link.bytes.count > Self.nameBytes { add("linkpath", entry.link.bytes) }

    let size: Int64 = Int64(map.count) + dataBytes
    addMetadata(of: entry)

    bytes = Self.block(ArchiveEntry(), name: Array("./PaxHeader".utf8), type: "x", size: Int64(records.count))
    bytes += records + Self.padding(after: records.count)
    bytes += Self.block(entry, name: name, type: entry.kind.flatMap { Self.types[$0] } ?? "0", size: size) + map
  }

  static func padding(after count: Int) -> [UInt8] {
    [UInt8](repeating: 0, count: (blockBytes - count % blockBytes) % blockBytes)
  }

  private mutating func addMetadata(of entry: ArchiveEntry) {
    let (seconds, rest) = entry.modified.quotientAndRemainder(dividingBy: nanosecondsPerSecond)
    let sign = entry.modified < 0 ? "-" : ""
    add("mtime", "\(sign)\(abs(seconds)).\(String(nanosecondsPerSecond + abs(rest)).dropFirst())".utf8)

    for attribute in entry.attributes {
      let name = Self.escapes.reduce(attribute.name) { $0.replacing($1.plain.utf8, with: $1.escaped.utf8) }
      add(key: Array("SCHILY.xattr.".utf8) + name, attribute.value.bytes)
    }
  }

  /// The name of an extended attribute that a record's key stands for.
  static func attributeName(escaped name: [UInt8]) -> [UInt8] {
    escapes.reversed().reduce(name) { $0.replacing($1.escaped.utf8, with: $1.plain.utf8) }
  }

  private mutating func add(_ key: String, _ value: some Sequence<UInt8>) { add(key: Array(key.utf8), value) }

  /// A record begins with its length, which counts its own digits.
  private mutating func add(key: [UInt8], _ value: some Sequence<UInt8>) {
    let start: [UInt8] = [UInt8(ascii: " ")] + key + [UInt8(ascii: "=")]
    let rest: [UInt8] = start + Array(value) + [UInt8(ascii: "\n")]
    let estimate: Int = rest.count + String(rest.count).utf8.count
    records += Array(String(rest.count + String(estimate).utf8.count).utf8) + rest
  }

  private static func map(of extents: [Range<Int64>]) -> [UInt8] {
    var text: [UInt8] = Array("\(extents.count)\n".utf8)
    for extent in extents { text += "\(extent.lowerBound)\n\(extent.count)\n".utf8 }
    return text + padding(after: text.count)
  }

  private static func block(_ entry: ArchiveEntry, name: [UInt8], type: Unicode.Scalar, size: Int64) -> [UInt8] {
    var block: [UInt8] = field(name, width: nameBytes)
    for value in [entry.permissions, entry.uid, entry.gid] { block += number(Int64(value), width: shortNumberBytes) }
    for value in [size, entry.modified / nanosecondsPerSecond] { block += number(value, width: longNumberBytes) }
    block += [UInt8](repeating: UInt8(ascii: " "), count: checksumField.count)
    block.append(UInt8(ascii: type))
    block += field(entry.link.bytes, width: nameBytes)
    block += "ustar\u{0}00".utf8

    let checksum: Int64 = block.reduce(0) { $0 + Int64($1) }
    block.replaceSubrange(checksumField, with: number(checksum, width: checksumField.count))
    return field(block, width: blockBytes)
  }

  private static func field(_ bytes: [UInt8], width: Int) -> [UInt8] {
    Array(bytes.prefix(width)) + [UInt8](repeating: 0, count: max(width - bytes.count, 0))
  }

  private static func number(_ value: Int64, width: Int) -> [UInt8] {
    field(TarHeader.digits(value, width: width), width: width)
  }
}

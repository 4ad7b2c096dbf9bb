/// /etc/ld.so.cache, in which glibc's loader and `ldconfig -p` look libraries up. It is read and written here because `ldconfig`
/// would have to run as root on an image's files, and many images have none. Pure.
///
/// The file has a header of 48 bytes, entries of 24, their strings, and optional extensions. Before glibc 2.32 a table in an older
/// format precedes the header; no loader since 2.2 needs that one.
struct LoaderCache: Equatable {
  struct Entry: Equatable {
    var name: [UInt8]
    var path: [UInt8]
    /// The kind of library and its processor.
    var flags: UInt64 = LoaderCache.nativeFlags
    /// The oldest kernel and the processor features that it needs, as they are stored.
    var needs: [UInt8] = [UInt8](repeating: 0, count: 12)
  }

  static let path: String = "/etc/ld.so.cache"
  #if arch(arm64)
    static let processor: String = "aarch64"
    private static let nativeFlags: UInt64 = 0x0a03
  #else
    static let processor: String = "x86_64"
    private static let nativeFlags: UInt64 = 0x0303
  #endif
  private static let magic: [UInt8] = Array("glibc-ld.so.cache1.1".utf8)
  private static let extensionMagic: UInt64 = 0xeaa4_2174
  private static let levelsTag: UInt64 = 1

  private(set) var entries: [Entry] = []
  /// The directories in glibc-hwcaps, which entries name by their index.
  private var levels: [[UInt8]] = []

  init() {}

  /// Nil for anything but a whole cache.
  init?(_ bytes: [UInt8]) {
    var start: Int = 0
    if bytes.starts(with: "ld.so-1.7.0".utf8), let count = bytes.number(at: 12) { start = (16 + 12 * count + 7) & ~7 }
    guard bytes.dropFirst(start).starts(with: Self.magic), let count = bytes.number(at: start + 20),
      count <= 100_000, start + 48 + 24 * count <= bytes.count
    else { return nil }
    // Strings may overlap, so a small file could name gigabytes of them.
    var budget: Int = 16 << 20
    func string(namedAt place: Int) -> [UInt8]? {
      guard let offset = bytes.number(at: place) else { return nil }
      let rest: ArraySlice<UInt8> = bytes.dropFirst(start + offset).prefix(min(budget, 4096))
      guard let end = rest.firstIndex(of: 0) else { return nil }
      budget -= end + 1 - rest.startIndex
      return Array(rest[..<end])
    }
    for place in stride(from: start + 48, to: start + 48 + 24 * count, by: 24) {
      guard let flags = bytes.number(at: place), let name = string(namedAt: place + 4),
        let path = string(namedAt: place + 8)
      else { return nil }
      entries.append(Entry(name: name, path: path, flags: UInt64(flags), needs: Array(bytes[place + 12..<place + 24])))
    }
    guard let extensions = bytes.number(at: start + 32), bytes.number(at: extensions) == Int(Self.extensionMagic)
    else { return }
    for place in (0..<min(bytes.number(at: extensions + 4) ?? 0, 16)).map({ extensions + 8 + 16 * $0 })
    where bytes.number(at: place) == Int(Self.levelsTag) {
      guard let offset = bytes.number(at: place + 8), let size = bytes.number(at: place + 12) else { return nil }
      levels = (0..<min(size / 4, 64)).map { string(namedAt: offset + 4 * $0) ?? [] }
    }
  }

  /// Where the loader would find a library of this processor.
  func path(of name: String) -> String? {
    entries.first { $0.flags == Self.nativeFlags && $0.name.elementsEqual(name.utf8) }
      .map { String(decoding: $0.path, as: UTF8.self) }
  }

  /// Puts libraries, given as paths by name, in the place of those with the same names.
  mutating func set(_ libraries: [String: String]) {
    entries.removeAll { $0.flags == Self.nativeFlags && libraries[String(decoding: $0.name, as: UTF8.self)] != nil }
    for (name, path) in libraries.sorted(by: { $0.key < $1.key }) {
      let entry = Entry(name: Array(name.utf8), path: Array(path.utf8))
      let key: [Int] = Self.order(of: entry.name)
      // The loader bisects the entries, which descend.
      var (low, high): (Int, Int) = (0, entries.count)
      while low < high {
        let middle: Int = (low + high) / 2
        if key.lexicographicallyPrecedes(Self.order(of: entries[middle].name)) {
          low = middle + 1
        } else {
          high = middle
        }
      }
      entries.insert(entry, at: low)
    }
  }

  /// A run of digits counts as its number, and as more than any other character.
  private static func order(of name: [UInt8]) -> [Int] {
    var key: [Int] = []
    for byte in name {
      guard (48...57).contains(byte) else {
        key.append(Int(byte))
        continue
      }
      let before: Int = (key.last ?? 0) >= 256 ? key.removeLast() - 256 : 0
      key.append(256 + min(before, 1 << 40) * 10 + Int(byte - 48))
    }
    return key
  }

  var bytes: [UInt8] {
    func word(_ value: some BinaryInteger) -> [UInt8] { (0..<4).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) } }
    let first: Int = 48 + 24 * entries.count
    var strings: [UInt8] = []
    func place(_ string: [UInt8]) -> [UInt8] {
      defer { strings += string + [0] }
      return word(first + strings.count)
    }
    let table: [UInt8] = entries.flatMap { [word($0.flags), place($0.name), place($0.path), $0.needs].joined() }
    let levelPlaces: [UInt8] = levels.flatMap(place)
    strings += [UInt8](repeating: 0, count: -strings.count & 3)
    let end: Int = first + strings.count
    // 2: little-endian.
    let header: [Int] = [entries.count, strings.count, 2, levels.isEmpty ? 0 : end, 0, 0, 0]
    let extensions: [Int] = [Int(Self.extensionMagic), 1, Int(Self.levelsTag), 0, end + 24, levelPlaces.count]
    let parts: [[UInt8]] = [
      Self.magic, header.flatMap { word($0) }, table, strings, levels.isEmpty ? [] : extensions.flatMap { word($0) },
      levelPlaces,
    ]
    return Array(parts.joined())
  }
}

extension [UInt8] {
  /// The little-endian number at an offset; nil beyond the end, or from 2^48 on.
  func number(at offset: Int, bytes width: Int = 4) -> Int? {
    guard offset >= 0, offset <= count - width else { return nil }
    let value: UInt64 = self[offset..<offset + width].reversed().reduce(0) { $0 << 8 | UInt64($1) }
    return value < 1 << 48 ? Int(value) : nil
  }
}

/// Where a `TextBuffer` keeps its text: all of it, or with an outlet one piece at a time.
struct TextStore: Sendable {
  /// What has not gone to the outlet.
  private(set) var bytes: [UInt8] = []
  /// Takes a full piece when more text follows it, and returns whether it wants that too.
  var outlet: (pieceBytes: Int, take: @Sendable ([UInt8]) -> Bool)?
  /// The outlet wants no more, so further text is dropped.
  private(set) var isAbandoned: Bool = false

  mutating func reserveCapacity(_ size: Int) { bytes.reserveCapacity(min(size, outlet?.pieceBytes ?? size)) }

  mutating func append(contentsOf text: UnsafeBufferPointer<UInt8>) {
    guard let (pieceBytes, take) = outlet else { return bytes.append(contentsOf: text) }

    var rest: Slice<UnsafeBufferPointer<UInt8>> = text[...]
    while !isAbandoned {
      let room: Int = pieceBytes - bytes.count
      bytes.append(contentsOf: UnsafeBufferPointer(rebasing: rest.prefix(room)))
      rest = rest.dropFirst(room)
      if rest.isEmpty { return }

      isAbandoned = !take(bytes)
      bytes = []
      if !isAbandoned { bytes.reserveCapacity(pieceBytes) }
    }
  }
}

// The libFuzzer target of a server's stream of the catalog: `make fuzz NAME=catalog`. The first byte is the size of the pieces in
// which the others arrive.

import Model

@testable import ServerConnection

/// What a node that follows one topic of each kind knows after the stream.
private func copies(after bytes: [UInt8], inPiecesOf size: Int) -> [[UInt64: CatalogRecords?]] {
  let topics = CatalogTopic.Kind.allCases.map { CatalogTopic($0, "a") }
  var (followed, reader) = (FollowedTopics(), CatalogBatchReader())
  for topic in topics { _ = followed.add(topic, now: .now) }
  for start in stride(from: 0, to: bytes.count, by: size) {
    do {
      try reader.read(Array(bytes[start...].prefix(size))) { batch, index in
        let before = followed.version
        _ = followed.apply(batch, at: index)
        precondition(followed.version >= before, "the version went back")
      }
    } catch { break }
  }
  precondition(followed.entries.keys.allSatisfy(topics.contains), "it follows a topic that nobody asked for")
  return topics.map { [followed.entries[$0]?.version ?? 0: followed.entries[$0]?.copy.records()] }
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  guard size > 1 else { return 0 }
  let bytes = Array(UnsafeBufferPointer(start: data + 1, count: size - 1))
  precondition(
    copies(after: bytes, inPiecesOf: Int(data[0]) + 1) == copies(after: bytes, inPiecesOf: bytes.count),
    "the result depends on how the stream was cut")
  return 0
}

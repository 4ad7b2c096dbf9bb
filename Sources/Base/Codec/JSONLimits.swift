/// Bounds on the memory that decoding a JSON text may take. A short text can stand for much: `{}` becomes a whole record.
public struct JSONLimits: Sendable {
  /// Values in the text, keys included.
  public let values: Int
  /// Bytes that the elements of all decoded lists and maps occupy together.
  public let collectionBytes: Int

  /// For text that this program wrote or asked for.
  public static let unlimited: JSONLimits = JSONLimits(values: .max, collectionBytes: .max)
  /// For the body of a request.
  public static let request: JSONLimits = JSONLimits(values: 4_000_000, collectionBytes: 128 << 20)
}

extension JSONReader {
  /// Charges a collection of `count` elements to the limit; false, with the error set, when that is exceeded.
  mutating func reserve<Element>(_ count: Int, of type: Element.Type, at index: Int) -> Bool {
    collectionBytes += count * MemoryLayout<Element>.stride
    if collectionBytes <= document.limits.collectionBytes { return true }
    fail(at: index, "the lists and maps take more than \(document.limits.collectionBytes >> 20) MiB once decoded")
    return false
  }

  /// Refuses a key that `String` takes for equal to an earlier one although its bytes differ: one of the two values
  /// would be lost.
  /// - Parameter earlier: the keys of the same object so far.
  mutating func checkDistinct(_ name: String, from earlier: inout Set<String>, at index: Int) {
    let (isNew, other) = earlier.insert(name)
    if isNew || other.utf8.elementsEqual(name.utf8) { return }
    fail(at: index, "two keys read \"\(name)\" and differ only in Unicode normalization: rename one of them")
  }
}

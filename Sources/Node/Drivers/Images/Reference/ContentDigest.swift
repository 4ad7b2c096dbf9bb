internal import BaseEncoding
internal import Codec
internal import Digests

/// The name of content by its hash: `sha256:` or `sha512:` and lower-case hexadecimal digits.
public struct ContentDigest: Hashable, Sendable, CustomStringConvertible {
  let algorithm: DigestAlgorithm
  /// The digits alone.
  public let hex: String

  /// Nil unless the text is a complete digest of a supported algorithm.
  public init?(parsing text: some StringProtocol) {
    let parts = text.byteSplit(":")
    guard parts.count == 2, let algorithm = DigestAlgorithm(rawValue: parts[0]),
      [.sha256, .sha512].contains(algorithm), parts[1].utf8.count == algorithm.byteCount * 2,
      parts[1].utf8.allSatisfy({ $0.isDigit || (0x61...0x66).contains($0) })
    else { return nil }
    self.algorithm = algorithm
    hex = parts[1]
  }

  init(_ algorithm: DigestAlgorithm, value: [UInt8]) {
    self.algorithm = algorithm
    hex = Base16.text(value)
  }

  init(of bytes: [UInt8], _ algorithm: DigestAlgorithm = .sha256) throws(ImageError) {
    do { self.init(algorithm, value: try Digest.of(bytes, algorithm)) } catch { throw ImageError(error) }
  }

  /// `sha256:…`.
  public var description: String { "\(algorithm.rawValue):\(hex)" }

  /// The first twelve digits, as listings show them.
  public var short: String { String(hex.prefix(12)) }

  /// Throws `.corrupt` unless `actual` is this digest.
  func verify(_ actual: ContentDigest, of what: String) throws(ImageError) {
    guard actual != self else { return }
    throw ImageError(.corrupt, "\(what) does not match its digest: expected \(self), got \(actual)")
  }

  func verify(_ bytes: [UInt8], of what: String) throws(ImageError) {
    try verify(try ContentDigest(of: bytes, algorithm), of: what)
  }
}

extension StringProtocol {
  /// The parts between separators, empty ones included, so there is always a first.
  func byteSplit(_ separator: Unicode.Scalar, maxSplits: Int = .max) -> [String] {
    split(atASCII: separator, maxSplits: maxSplits, omittingEmptySubsequences: false).map(String.init)
  }

  /// The text after a prefix; nil if it begins otherwise.
  func after(_ prefix: String) -> String? {
    utf8.starts(with: prefix.utf8) ? String(decoding: utf8.dropFirst(prefix.utf8.count), as: UTF8.self) : nil
  }
}

extension UInt8 {
  var isDigit: Bool { (0x30...0x39).contains(self) }
  var isLowercaseOrDigit: Bool { isDigit || (0x61...0x7A).contains(self) }
  var isLetterOrDigit: Bool { isLowercaseOrDigit || (0x41...0x5A).contains(self) }
}

internal import BaseEncoding

/// Decodes line-oriented text files that users write.
public enum TextFile {
  /// Why a file can't be read as text.
  public struct EncodingError: Error, CustomStringConvertible {
    /// The cause and what to do, without any of the file's content.
    public let description: String
  }

  /// The text of a UTF-8 file, without its byte order mark.
  /// - Throws: `EncodingError` for UTF-16, UTF-32, ill-formed UTF-8 and lines that end in CR alone.
  public static func decode(_ bytes: [UInt8]) throws(EncodingError) -> String {
    let problem: String? =
      TextEncoding.wideEncodingProblem(bytes) ?? TextEncoding.utf8Problem(bytes) ?? TextEncoding.lineEndProblem(bytes)
    if let problem { throw EncodingError(description: problem) }
    return String(decoding: bytes.dropFirst(TextEncoding.byteOrderMarkLength(bytes)), as: UTF8.self)
  }
}

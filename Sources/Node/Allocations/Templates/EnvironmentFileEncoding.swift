internal import Codec
internal import Workload

extension EnvironmentFile {
  /// The variables in a file's bytes, after a byte order mark if there is one.
  /// - Throws: `.invalid` as `parse(_:)` does, and for text that is not UTF-8 or has CR line ends.
  static func parse(bytes: [UInt8]) throws(ClientError) -> [String: String] {
    let text: String
    do throws(TextFile.EncodingError) {
      text = try TextFile.decode(bytes)
    } catch {
      throw ClientError(.invalid, error.description)
    }
    return try parse(text)
  }
}

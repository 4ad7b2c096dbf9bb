public import Linux

/// The rotated files of one stream, as they were at one moment, taken as one text. A position counts bytes from the start of
/// the first file.
public struct RotatedLog: Sendable {
  /// One of the files.
  public struct File: Sendable {
    /// What its name ends in.
    public let number: Int
    /// In bytes.
    public var size: Int64
  }

  /// What the files' names begin with, such as `web.stdout.`.
  public let prefix: String
  /// The oldest first.
  public var files: [File] = []

  /// Higher numbers are not the supervisor's, and leave no room for arithmetic.
  private static let numbers: Range<Int> = 0..<1 << 60

  /// A log without files.
  public init(prefix: String) { self.prefix = prefix }

  /// Lists the supervisor's files. Blocks.
  public init(prefix: String, in directory: borrowing FileDescriptor) throws(SystemError) {
    self.prefix = prefix
    for (name, size) in try LogFiles.sizes(in: directory, prefix: prefix) {
      let digits = String(decoding: name.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
      if let number = Int(digits), Self.numbers.contains(number) { files.append(File(number: number, size: size)) }
    }
    files.sort { $0.number < $1.number }
  }

  /// The bytes in all files.
  public var size: Int64 { files.reduce(0) { $0 + $1.size } }

  /// The name of a file in the log directory.
  public func name(of file: Int) -> String { prefix + String(file) }

  /// Makes the log begin with this file, or with the next one if it is gone.
  public mutating func dropFiles(before file: Int) { files.removeAll { $0.number < file } }

  /// The position of a byte in a file. A file that the rotation has deleted stands for the beginning.
  public func position(file: Int, offset: Int64) -> Int64 {
    let before: Int64 = files.filter { $0.number < file }.reduce(0) { $0 + $1.size }
    return before + min(offset, files.first { $0.number == file }?.size ?? 0)
  }

  /// The file that holds a position; nil if there are no files. The end of a file stands for the start of the next, if any.
  public func place(at position: Int64) -> (file: Int, offset: Int64)? {
    var rest: Int64 = position
    for file in files.dropLast() {
      if rest < file.size { return (file.number, rest) }
      rest -= file.size
    }
    return files.last.map { ($0.number, rest) }
  }
}

internal import Linux

/// The open usage files of one group, and what was read from them last. Of one thread.
public final class UsageFiles {
  /// Bytes that a usage file has at most: memory.stat of version 2 is the longest.
  static let longest = 8192

  private let files: [OpenFile?]
  private let shortFileCount: Int
  private var last: CgroupStatistics?

  /// - Parameter shortFileCount: how many of them, from the first on, have less than 512 bytes.
  init(_ files: [OpenFile?], shortFileCount: Int) {
    self.files = files
    self.shortFileCount = shortFileCount
  }

  /// How many there are open.
  public var count: Int { files.count { $0 != nil } }

  /// Reads what `body` asks for, by the file's place in the list.
  ///
  /// - Returns: nil when the group has gone.
  func usage(
    _ body: (_ last: CgroupStatistics?, _ read: (Int) -> ArraySlice<UInt8>) -> CgroupStatistics
  ) -> CgroupStatistics? {
    var isGone = false
    var buffer = [UInt8](repeating: 0, count: 512)
    let result = body(last) { place in
      guard let open = files[place] else { return [] }
      // The long ones are only read where something has changed.
      if place >= shortFileCount && buffer.count < Self.longest { buffer = [UInt8](repeating: 0, count: Self.longest) }
      guard let count = open.descriptor.readSmall(into: &buffer) else {
        // ENODEV: the group has been removed, and no file can be read. A kernel that has pressure statistics switched off, as
        // RHEL's has, may refuse only theirs.
        isGone = isGone || files.first??.descriptor.readSmall(into: &buffer) == nil
        return []
      }
      return buffer[..<count]
    }
    if isGone { return nil }
    last = result
    return result
  }
}

extension CgroupStatistics {
  /// Whether no process of the group has run or waited since, going by its CPU time to the nanosecond (or microsecond, v2) and its
  /// memory to the page: then nothing else of it has changed either. Memory that the kernel takes away or swaps out changes
  /// what is charged.
  func hasNotRun(since last: CgroupStatistics) -> Bool {
    cpuUserNanoseconds == last.cpuUserNanoseconds && cpuSystemNanoseconds == last.cpuSystemNanoseconds
      && cpuNanoseconds == last.cpuNanoseconds && memoryBytes == last.memoryBytes
      && cpuPressureMicroseconds == last.cpuPressureMicroseconds
      && memoryPressureMicroseconds == last.memoryPressureMicroseconds
      && ioPressureMicroseconds == last.ioPressureMicroseconds
  }
}

internal import Codec
internal import Linux
internal import Log

/// The file by which root on the leader allows one more bootstrap. Its methods block.
///
/// The file names the index of the last bootstrap, so the next bootstrap makes it useless. But the restore of an older
/// snapshot brings that index back, and anybody could then bootstrap. So the file must not last: it is removed when it is
/// used, and a copy that was never used, such as one on a follower, expires.
struct BootstrapReset: Sendable {
  static let lifetimeNanoseconds: Int64 = 3600 * 1_000_000_000

  /// Empty if the server has no data directory.
  let path: String
  let logger: Logger

  /// Returns the index in the file, or 0 if there is no such file, it has expired, or it holds no number.
  /// - Parameter now: the host's clock, in nanoseconds since 1970.
  func index(at now: Int64) -> UInt64 {
    // The file is usually missing.
    guard !path.isEmpty, let status = try? FileStatus.of(path), let bytes = try? Files.read(path, limit: 1024) else {
      return 0
    }

    guard status.modifiedNanoseconds > now - Self.lifetimeNanoseconds else {
      logger.warn("the bootstrap reset file is more than an hour old: write it again to use it", ["path": path])
      remove()
      return 0
    }

    do {
      return UInt64(try TextFile.decode(bytes).filter { !$0.isWhitespace }) ?? 0
    } catch {
      logger.warn("failed to read the bootstrap reset file", ["path": path, "error": "\(error)"])
      return 0
    }
  }

  func remove() {
    do { try Files.remove(path) } catch {
      logger.warn("failed to remove the bootstrap reset file: delete it yourself", ["error": "\(error)"])
    }
  }
}

public import Linux

/// The host ids that allocations get for their user namespaces, never two allocations the same ones at a time. Pure: the client
/// stores what an allocation has, and gives it back after a restart.
///
/// Each gets a range of the pool, and a high range (see `UserNamespace`) as long as there are any. High ranges are sixteen times
/// as large, so they lie in the upper half of the id space where the pool may use it, and otherwise in one half of the pool.
public struct IDRangePool: Sendable, Equatable {
  /// Ids in a range.
  public static let rangeSize: UInt32 = 65536
  /// The default pool: above what Linux distributions give to users, containers and systemd-nspawn (up to 1879048191, see
  /// systemd's UIDS-GIDS), below its range for foreign file systems.
  public static let defaultFirstID: UInt32 = 0x7000_0000
  /// Ranges in the default pool.
  public static let defaultCount = 4094
  /// Room for 2047 high ranges. Hosts give out no such ids, because some programs take them for negative; only a task's own
  /// ids above 65535 lie there.
  public static let upperHalf: Range<UInt64> = 0x8000_0000..<0xFFF0_0000

  /// The first id of the pool.
  public let firstID: UInt32
  /// How many ranges it has.
  public let count: Int
  /// Ids outside the pool that high ranges may have.
  public var highIDs: Range<UInt64> = 0..<0
  /// Ids that the host has promised to others. A range among them is given out only when no other is left, a high range never.
  public var foreignIDs: [Range<UInt64>] = []
  /// What each allocation has.
  public var taken: [String: UserNamespace]
  /// Where the next searches begin: a range that was given back rests as long as others are free.
  private var next: Int
  private var nextHigh: Int = 0

  /// A pool.
  ///
  /// - Parameters:
  ///   - taken: as this pool, or an earlier one, said.
  /// - Throws: SandboxError when the ids are the host's own or there are none.
  public init(
    firstID: UInt32 = defaultFirstID, count: Int = defaultCount, taken: [String: UserNamespace] = [:]
  ) throws(SandboxError) {
    let end = UInt64(firstID) + UInt64(min(max(count, 0), 1 << 16)) * UInt64(Self.rangeSize)
    guard firstID >= Self.rangeSize, count > 0, end < UInt64(UInt32.max) else {
      throw SandboxError(
        "userns pool", "\(firstID), \(count) ranges", "must lie between 65536 and 4294967294 and hold one range or more"
      )
    }
    (self.firstID, self.count, self.taken, next) = (firstID, count, taken, 0)
  }

  /// The ids of the pool.
  public var ids: Range<UInt64> { UInt64(firstID)..<UInt64(firstID) + UInt64(count) * UInt64(Self.rangeSize) }

  /// The ids of an allocation: those that it has, else free ones; nil when all are taken.
  public mutating func range(for allocation: String) -> UserNamespace? {
    if let known = taken[allocation], known.firstHighID != 0 { return known }
    if taken[allocation] == nil {
      guard
        let number = Self.firstFree(places(in: ids, of: Self.rangeSize, avoiding: foreignIDs), from: next)
          ?? Self.firstFree(places(in: ids, of: Self.rangeSize, avoiding: []), from: next)
      else { return nil }
      assert(number < count, "a range lies inside the pool")
      next = number + 1
      taken[allocation] = UserNamespace(firstID: firstID + UInt32(number) * Self.rangeSize)
    }
    let high: UInt32 = highRange() ?? 0
    taken[allocation]?.firstHighID = high
    return taken[allocation]
  }

  /// The ranges in the text of /etc/subuid or /etc/subgid, but for those that are set aside for `serai` or `nomad`.
  public static func subordinateIDs(in text: String) -> [Range<UInt64>] {
    text.split(separator: "\n").compactMap { line in
      let fields: [Substring] = line.filter { !$0.isWhitespace }.split(separator: ":")
      guard fields.count == 3, !["serai", "nomad"].contains(fields[0]), !fields[0].hasPrefix("#"),
        let first = UInt32(fields[1]), let count = UInt32(fields[2])
      else { return nil }
      return UInt64(first)..<UInt64(first) + UInt64(count)
    }
  }

  /// Gives an allocation's ids back, once nothing runs with them any more. One that has none is no error.
  public mutating func release(_ allocation: String) { taken[allocation] = nil }

  private mutating func highRange() -> UInt32? {
    let size: UInt32 = UserNamespace.highCount
    if let number = Self.firstFree(places(in: highIDs, of: size, avoiding: foreignIDs), from: nextHigh) {
      nextHigh = number + 1
      return UInt32(highIDs.lowerBound) + UInt32(number) * size
    }
    let left: Int = places(in: ids, of: Self.rangeSize, avoiding: []).count { $0 } - Int(size / Self.rangeSize)
    guard left >= count / 2 else { return nil }
    return places(in: ids, of: size, avoiding: foreignIDs).lastIndex(of: true).map { firstID + UInt32($0) * size }
  }

  /// For each range of this size in `ids`, whether it is free.
  private func places(in ids: Range<UInt64>, of size: UInt32, avoiding others: [Range<UInt64>]) -> [Bool] {
    var free = [Bool](repeating: true, count: ids.count / Int(size))
    for range in others + taken.values.flatMap(\.hostRanges) where range.overlaps(ids) {
      let part: Range<UInt64> = range.clamped(to: ids)
      let first = Int((part.lowerBound - ids.lowerBound) / UInt64(size))
      let last = Int((part.upperBound - 1 - ids.lowerBound) / UInt64(size))
      for number in first...last where number < free.count { free[number] = false }
    }
    return free
  }

  private static func firstFree(_ places: [Bool], from start: Int) -> Int? {
    places.dropFirst(start).firstIndex(of: true) ?? places.firstIndex(of: true)
  }
}

extension UserNamespace {
  /// Tries whether this host can give tasks below a directory ids of their own: a user namespace, and a mount of the
  /// directory that maps ids. Leaves nothing behind.
  ///
  /// - Parameter recursive: whether the mounts below the directory must map ids too.
  /// - Returns: nil when it can, else why not and what to change.
  public static func problem(below directory: String, recursive: Bool = false) -> String? {
    do throws(SystemError) {
      _ = try trialMount(of: directory, recursive: recursive)
      return nil
    } catch {
      return SystemContainer.isHost ? "it is an unprivileged container" : "\(error)"
    }
  }

  /// Tries whether a detached mount can map ids. The mount is of no further use afterwards.
  public static func canMapIDs(of mount: OpenFile) -> Bool {
    do throws(SystemError) {
      let namespace: FileDescriptor = try trialNamespace()
      try DetachedMount(root: try FileDescriptor.duplicate(of: mount.descriptor.number)).mapIDs(as: namespace)
      return true
    } catch {
      return false
    }
  }

  /// A user namespace that nobody is in.
  private static func trialNamespace() throws(SystemError) -> FileDescriptor {
    let proc: FileDescriptor = try FileDescriptor.open("/proc", [.path, .directory])
    let range: UserNamespace = UserNamespace(firstID: IDRangePool.defaultFirstID)
    return try UserNamespaceHelper(owner: range.firstID).open(map: range.extents.text, proc: proc)
  }

  /// A detached mount of a directory with the ids of a user namespace that nobody is in.
  static func trialMount(of directory: String, recursive: Bool) throws(SystemError) -> DetachedMount {
    let namespace: FileDescriptor = try trialNamespace()
    let mount: DetachedMount = try DetachedMount.clone(path: directory, recursive: recursive)
    try mount.mapIDs(as: namespace, recursive: recursive)
    // The copy of a shared mount is its peer: what a trial mounts on it would cover the directory on the host.
    try mount.set(.private, recursive: recursive)
    return mount
  }
}

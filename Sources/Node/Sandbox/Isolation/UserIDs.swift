/// The host ids of one allocation, so that root in its tasks is nobody on the host. On disk, in the directories that are the
/// task's own, the ids are those that the task sees (idmapped mounts).
///
/// The ids 0 ..< `count` are the host's from `firstID` on. A second, high range has the ids from there up to `highCount`, each at
/// its own offset. The first 65536 host ids of that range are left for larger ids, which are mapped in blocks when they are named.
public struct UserNamespace: Sendable, Equatable, Hashable {
  /// One line of uid_map and gid_map.
  public struct Extent: Sendable, Equatable {
    /// The first id in the task.
    public var id: UInt32
    /// What that is on the host.
    public var hostID: UInt32
    /// How many there are.
    public var count: UInt32

    /// A line.
    public init(id: UInt32, hostID: UInt32, count: UInt32) { (self.id, self.hostID, self.count) = (id, hostID, count) }
  }

  /// Ids in a high range.
  public static let highCount: UInt32 = 1 << 20
  /// The id that no task has, so that files of this owner are out of every task's reach.
  public static let reservedID: UInt32 = 0x7FFF_FFFE
  static let blockSize: UInt32 = 512
  /// The kernel takes a map of at most 4096 bytes.
  static let mostBlocks: Int = 128

  /// The host id of the task's root.
  public var firstID: UInt32
  /// How many ids there are from there on.
  public var count: UInt32
  /// The first host id of the high range; 0: there is none.
  public var firstHighID: UInt32 = 0
  /// The first ids of the blocks that were named.
  public private(set) var blocks: [UInt32] = []

  /// A range of ids.
  public init(firstID: UInt32, count: UInt32 = 65536, firstHighID: UInt32 = 0) {
    (self.firstID, self.count, self.firstHighID) = (firstID, count, firstHighID)
  }

  /// Maps these ids too, the earlier ones first, as far as there is room.
  public mutating func include(_ ids: some Sequence<UInt32>) {
    guard firstHighID != 0 else { return }
    for id in ids where id >= Self.highCount && id != Self.reservedID && id != .max && blocks.count < Self.mostBlocks {
      let block: UInt32 = id - id % Self.blockSize
      if !blocks.contains(block) { blocks.append(block) }
    }
  }

  /// The host ids that it may use.
  public var hostRanges: [Range<UInt64>] {
    let low: Range<UInt64> = UInt64(firstID)..<UInt64(firstID) + UInt64(count)
    return firstHighID == 0 ? [low] : [low, UInt64(firstHighID)..<UInt64(firstHighID) + UInt64(Self.highCount)]
  }

  /// The map.
  public var extents: [Extent] {
    var all: [Extent] = [Extent(id: 0, hostID: firstID, count: count)]
    guard firstHighID != 0, count < Self.highCount else { return all }
    all.append(Extent(id: count, hostID: firstHighID &+ count, count: Self.highCount - count))
    assert(blocks.count <= Self.mostBlocks, "the search for a free place ends only if each block has one")
    var used: Set<Int> = []
    for block in blocks {
      // By its number, so that the tasks of an allocation agree on a block's host ids unless two blocks collide.
      var place: Int = Int(block / Self.blockSize) % Self.mostBlocks
      while !used.insert(place).inserted { place = (place + 1) % Self.mostBlocks }
      let first: UInt32 = firstHighID &+ UInt32(place) * Self.blockSize
      if block / Self.blockSize == Self.reservedID / Self.blockSize {
        let before: UInt32 = Self.reservedID - block
        all.append(Extent(id: block, hostID: first, count: before))
        all.append(Extent(id: Self.reservedID + 1, hostID: first &+ before &+ 1, count: Self.blockSize - before - 1))
      } else {
        // 4294967295 is no id.
        all.append(Extent(id: block, hostID: first, count: min(Self.blockSize, .max - block)))
      }
    }
    return all
  }

  /// What an id of the task's is on the host; nil when the task has no such id.
  public func hostID(_ id: UInt32) -> UInt32? { id < count ? firstID &+ id : extents.hostID(id) }
}

/// The user of a task to whom its binds show the files of the host's root (Podman's `keep-id`).
public struct KeptOwner: Sendable, Equatable {
  /// The user id in the task.
  public var uid: UInt32
  /// The group id in the task.
  public var gid: UInt32

  /// A user.
  public init(uid: UInt32, gid: UInt32) { (self.uid, self.gid) = (uid, gid) }
}

extension [UserNamespace.Extent] {
  /// Reads a uid_map or gid_map.
  public init(map text: String) {
    self = text.split(separator: "\n").compactMap { line in
      let numbers: [UInt32] = line.split(separator: " ").compactMap { UInt32($0) }
      return numbers.count == 3 ? Element(id: numbers[0], hostID: numbers[1], count: numbers[2]) : nil
    }
  }

  /// The same map in which root and another id have each other's host ids.
  func exchangingRoot(with id: UInt32) -> [Element] {
    guard id != 0, let root = hostID(0), let other = hostID(id) else { return self }
    let rest: [Element] = [0, id].reduce(self) { extents, cut in
      extents.flatMap { extent -> [Element] in
        guard cut >= extent.id, cut - extent.id < extent.count else { return [extent] }
        let before: UInt32 = cut - extent.id
        return [
          Element(id: extent.id, hostID: extent.hostID, count: before),
          Element(id: cut &+ 1, hostID: extent.hostID &+ before &+ 1, count: extent.count - before - 1),
        ]
      }
    }
    return rest.filter { $0.count > 0 } + [
      Element(id: 0, hostID: other, count: 1), Element(id: id, hostID: root, count: 1),
    ]
  }

  /// The text of such a file.
  var text: String { map { "\($0.id) \($0.hostID) \($0.count)\n" }.joined() }

  /// What an id of the task's is on the host.
  public func hostID(_ id: UInt32) -> UInt32? {
    first { id >= $0.id && id - $0.id < $0.count }.map { $0.hostID &+ (id - $0.id) }
  }

  /// What an id of the host's is in the task.
  public func id(ofHost id: UInt32) -> UInt32? {
    first { id >= $0.hostID && id - $0.hostID < $0.count }.map { $0.id &+ (id - $0.hostID) }
  }
}

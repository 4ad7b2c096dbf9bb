internal import Codec

/// Draws the identifiers of the allocations that a group gets in one evaluation.
///
/// The state keeps allocations in the order of their identifiers. With random ones each of a thousand new allocations lands
/// in another part of a large table, which has to be copied there as long as somebody reads an earlier state; that cost a
/// server more than all the rest of a placement. So the identifiers of many allocations come in runs that lie side by side.
///
/// The first eight characters, by which people name allocations, differ within a run, and are as rarely the same in two runs
/// as in two random identifiers. Few allocations have random ones, which one or two characters tell apart.
struct PlacementIdentifiers {
  /// From so many on they come in runs.
  static let many = 128
  /// In a run, and the bits that count them.
  static let run: UInt64 = 64
  private static let countingBits: UInt64 = 6
  /// The bits before those: the same in all of a run.
  private static let sharedBits: UInt64 = 20

  private let isInRuns: Bool
  private var shared: UInt64 = 0
  private var drawn: UInt64 = 0

  /// - Parameter count: how many are placed.
  init(count: Int) { isInRuns = count >= Self.many }

  mutating func next(using random: inout RandomBits) -> Identifier {
    let identifier = Identifier(using: &random)
    guard isInRuns else { return identifier }
    let freeBits = 64 - Self.sharedBits - Self.countingBits
    if drawn % Self.run == 0 { shared = identifier.high >> (64 - Self.sharedBits) }
    defer { drawn += 1 }
    let first = shared << Self.countingBits | drawn % Self.run
    return Identifier(high: first << freeBits | identifier.high & (1 << freeBits - 1), low: identifier.low)
  }
}

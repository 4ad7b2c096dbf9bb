package import Codec

/// An instant on two clocks: what people are shown, and what intervals are measured with.
package struct Moment: Sendable, Equatable {
  /// The wall clock; it may jump.
  package var wall: Timestamp
  /// Time since the host's boot, sleep included: it never jumps, and means something to the next agent on this boot.
  package var steady: Timestamp

  package init(wall: Timestamp, steady: Timestamp) { (self.wall, self.steady) = (wall, steady) }

  /// The same time later, on both clocks.
  static func + (moment: Moment, delay: Nanoseconds) -> Moment {
    Moment(wall: moment.wall + delay, steady: moment.steady + delay)
  }
}

internal import Codec
package import Lifecycle
internal import Linux

extension Moment {
  /// Reads the host's clocks.
  package static var now: Moment {
    Moment(
      wall: Timestamp(nanoseconds: Clock.realtimeNanoseconds), steady: Timestamp(nanoseconds: Clock.bootNanoseconds))
  }
}

import Codec

extension Timestamp {
  var wholeSecond: Timestamp { Timestamp(nanoseconds: nanoseconds - nanoseconds % Nanoseconds.seconds(1).count) }
}

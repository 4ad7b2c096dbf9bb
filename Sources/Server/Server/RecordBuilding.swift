internal import Codec

extension Record {
  /// A record with the fields that `set` changes; the others are at their defaults.
  static func with(_ set: (inout Self) -> Void) -> Self {
    var record: Self = Self()
    set(&record)
    return record
  }
}

internal import Codec
internal import Lifecycle
internal import Workload

/// When a token or a secret expires and when it is renewed. Times are on the host's boot clock, which nobody sets.
struct Lease: Record {
  /// Zero if it does not expire.
  var expiry: Timestamp = .zeroValue
  var renewal: Timestamp = .zeroValue

  init() {}

  /// - Parameters:
  ///   - lifetime: zero for none.
  ///   - share: the part of the lifetime after which it is renewed, drawn at random.
  init(_ lifetime: Nanoseconds, from start: Timestamp = Moment.now.steady, renewingAfter share: ClosedRange<Double>) {
    guard lifetime > .zero else { return }
    // A century is as good as more, and keeps the arithmetic in range.
    let bounded = min(lifetime, .hours(876_000))
    expiry = start + bounded
    renewal = start + Nanoseconds(Int64(Double(bounded.count) * Double.random(in: share)))
  }

  var expires: Bool { !expiry.isZero }
  var hasExpired: Bool { expires && Moment.now.steady >= expiry }
  var isDue: Bool { expires && Moment.now.steady >= renewal }

  var untilDue: Duration { .nanoseconds(max((renewal - Moment.now.steady).count, 0)) }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Expiry", &expiry)
    v.field(2, "Renewal", &renewal)
  }
}

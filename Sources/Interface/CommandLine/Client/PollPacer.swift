internal import Codec
internal import Linux

/// Paces a command that asks again and again for something that no blocking query covers, such as a verdict.
///
/// Such an answer changes with any table or with the time. So a pause ends when the servers' state changes, and after half a
/// second at the latest.
struct PollPacer {
  private static let pauses: ClosedRange<Int64> =
    Nanoseconds.milliseconds(10).count...Nanoseconds.milliseconds(500).count
  /// The state of a busy cluster changes all the time, so a pause lasts at least the time waited so far, divided by this.
  private static let shareOfWait: Int64 = 10

  private let client: APIClient
  private let began: Int64 = Clock.monotonicNanoseconds
  /// Zero makes the first pause a short one, so that a change just before it is not missed.
  private var index: UInt64 = 0
  private var canBlock: Bool = true

  init(_ client: APIClient) { self.client = client }

  /// The time since the command began to wait.
  var waited: Nanoseconds { Nanoseconds(Clock.monotonicNanoseconds - began) }

  mutating func pause() {
    let shortest = min(max(waited.count / Self.shareOfWait, Self.pauses.lowerBound), Self.pauses.upperBound)
    let earliestEnd = Clock.monotonicNanoseconds + shortest

    if canBlock, shortest < Self.pauses.upperBound {
      // Nomad lacks the route. Any other failure is left to the command's own next request.
      let answer: (value: JSONValue, index: UInt64)? = try? client.blockingShortly("/v1/status/indexes", after: index)
      canBlock = answer != nil
      index = answer?.index ?? 0
    }
    Clock.sleep(nanoseconds: max(earliestEnd - Clock.monotonicNanoseconds, 0))
  }
}

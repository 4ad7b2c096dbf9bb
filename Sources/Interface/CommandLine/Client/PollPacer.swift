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

  /// - Parameter untilWrite: for an answer that does not change with the time. The pause then lasts while the state stands still.
  mutating func pause(untilWrite: Bool = false) {
    let shortest = min(max(waited.count / Self.shareOfWait, Self.pauses.lowerBound), Self.pauses.upperBound)
    let earliestEnd = Clock.monotonicNanoseconds + shortest

    if untilWrite || canBlock && shortest < Self.pauses.upperBound {
      let next: UInt64? = client.waitForWrite(after: index, shortly: !untilWrite)
      canBlock = next != nil
      index = next ?? 0
    }
    Clock.sleep(nanoseconds: max(earliestEnd - Clock.monotonicNanoseconds, 0))
  }
}

extension APIClient {
  /// Waits until any table has changed after `index`, or for some time.
  /// - Returns: the new index. Nil on Nomad, which lacks the route, and after a failure, which the next request will report.
  func waitForWrite(after index: UInt64, shortly: Bool = false) -> UInt64? {
    let path: String = "/v1/status/indexes"
    let answer: (value: JSONValue, index: UInt64)? =
      shortly ? try? blockingShortly(path, after: index) : try? blocking(path, after: index)
    return answer?.index
  }
}

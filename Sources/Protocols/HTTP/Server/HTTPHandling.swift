/// What answers a request, and on which thread.
public struct HTTPHandling: Sendable {
  /// Answers the request; errors become responses in it.
  public typealias Answer = @Sendable () async -> HTTPResponse

  /// Whether `answer` runs on the thread that read the request, and goes on there after each `await`.
  let runsInline: Bool
  let answer: Answer

  /// On Swift's cooperative pool, for as long as it takes; it must not block.
  public static func onPool(_ answer: @escaping Answer) -> HTTPHandling {
    HTTPHandling(runsInline: false, answer: answer)
  }

  /// On the thread that read the request: no other thread has to be woken for the answer. Hundreds of connections have
  /// that thread for themselves, so between two `await` there must be work for a fraction of a millisecond at most. How
  /// long it waits for something else does not matter.
  public static func inline(_ answer: @escaping Answer) -> HTTPHandling {
    HTTPHandling(runsInline: true, answer: answer)
  }

  /// The same handling behind a check.
  public func refusing(with refusal: HTTPResponse, unless admits: @escaping @Sendable () async -> Bool) -> HTTPHandling
  {
    HTTPHandling(runsInline: runsInline) { await admits() ? await answer() : refusal }
  }
}

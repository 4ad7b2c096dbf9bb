internal import Codec
internal import FilterExpression
internal import HTTP

/// A request's `filter`, with one budget of time for all the records that it is applied to.
struct ListFilter {
  static let budget: Duration = .seconds(10)

  private let expression: FilterExpression?
  private let deadline: ContinuousClock.Instant = ContinuousClock.now + Self.budget

  /// - Parameter text: nil or empty selects everything.
  init(_ text: String?) throws(APIError) {
    guard let text, !text.isEmpty else {
      expression = nil
      return
    }
    expression = try APIError.wrapping("the query's filter") { try FilterExpression(text) }
  }

  /// - Throws: also when the budget is used up or the caller has left.
  func selects<R: Record>(_ record: @autoclosure () -> R) throws(APIError) -> Bool {
    guard let expression else { return true }
    if Task.isCancelled { throw .badRequest("the request was cancelled") }
    guard ContinuousClock.now < deadline else {
      throw .badRequest(
        "the query's filter takes more than \(Self.budget.components.seconds) s: simplify it, or narrow the list by prefix"
      )
    }
    return try APIError.wrapping("the query's filter") { try expression.selects(record()) }
  }
}

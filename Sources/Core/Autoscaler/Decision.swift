internal import Codec

/// What a source answered.
public enum Reading: Sendable, Equatable {
  /// Oldest first.
  case values([Double])
  /// The source works, but has nothing current to say; and why.
  case missing(String)
  /// The source did not answer, or refused the query.
  case failed(String)
}

/// What the checks of a policy come to.
struct Decision: Equatable {
  /// What one check came to.
  struct Vote: Equatable {
    let check: Check
    var value: Double?
    var count: Int?
    /// Why there is no count.
    var problem: String?
    var lacksData: Bool = false
    /// For a threshold that cannot act yet.
    var note: String?

    init(_ check: Check, _ reading: Reading, current: Int) {
      self.check = check
      switch reading {
      case .failed(let why): problem = why
      case .missing(let why): (problem, lacksData) = (why, true)
      case .values(let values) where check.query != nil && values.last?.isFinite != true:
        (problem, lacksData) = (values.last.map { "the value is \($0.isNaN ? "NaN" : "infinite")" } ?? "no value", true)
      case .values(let values):
        (value, count) = (values.last, check.strategy.count(for: values, current: current))
        let needed: Int = check.strategy.neededValues
        if needed > max(values.count, 1) { note = "\(values.count) of \(needed) values for within_bounds_trigger" }
      }
    }

    var sentence: String {
      guard let count else { return "\(check.name): \(problem ?? "")" }
      let shown: String = value.map { " is \(Decision.text($0)) and" } ?? ""
      return "\(check.name)\(shown) wants \(count)" + (note.map { " (\($0))" } ?? "")
    }
  }

  let current: Int
  let limits: ClosedRange<Int>
  let votes: [Vote]
  /// What the checks want together, before the limits.
  let wanted: Int

  /// The count to set.
  var count: Int { min(max(wanted, limits.lowerBound), limits.upperBound) }

  /// The result is the count that keeps the most capacity. Within a group, checks that want no change are left out.
  /// - Parameter readings: one for each check.
  init(_ policy: Policy, current: Int, readings: [Reading]) {
    (self.current, limits) = (current, policy.limits)
    let votes: [Vote] = zip(policy.checks, readings).map { Vote($0, $1, current: current) }
    let changing: Set<String> = Set(votes.filter { $0.count ?? current != current }.map(\.check.group)).subtracting([""]
    )
    let counts: [Int] = votes.compactMap { vote in
      // What is not known might have been a reason to keep the capacity.
      if vote.lacksData { return current }
      return vote.count == current && changing.contains(vote.check.group) ? nil : vote.count
    }
    self.votes = votes
    wanted = votes.contains { $0.check.isRequired && $0.count == nil } ? current : counts.max() ?? current
  }

  var sentence: String {
    let limit: [String] =
      wanted < limits.lowerBound ? ["min is \(count)"] : wanted > limits.upperBound ? ["max is \(count)"] : []
    return (votes.map(\.sentence) + limit).joined(separator: "; ")
  }

  /// The numbers, for the `Meta` of an event.
  var meta: JSONObject {
    let checks: [JSONValue] = votes.map { vote in
      var check: JSONObject = ["name": .string(vote.check.name)]
      check["value"] = vote.value.map(JSONValue.double)
      check["count"] = vote.count.map { .int(Int64($0)) }
      check["error"] = vote.problem.map(JSONValue.string)
      return .object(check)
    }
    return [
      "wanted": .int(Int64(wanted)), "count": .int(Int64(count)), "min": .int(Int64(limits.lowerBound)),
      "max": .int(Int64(limits.upperBound)), "checks": .array(checks),
    ]
  }

  /// With at most three decimals.
  static func text(_ value: Double) -> String {
    guard abs(value) < 1e12, abs(value) >= 0.001 || value == 0 else { return "\(value)" }
    let rounded: Double = (value * 1000).rounded() / 1000
    return Int(exactly: rounded).map { "\($0)" } ?? "\(rounded)"
  }
}

/// Turns a check's values and the current count into the count that the check wants.
enum Strategy: Sendable, Equatable {
  case targetValue(TargetValue)
  case threshold(Threshold)
  case fixedValue(Int)
  case passThrough

  struct TargetValue: Sendable, Equatable {
    var target: Double
    var threshold: Double
    var maxScaleUp: Int
    var maxScaleDown: Int

    func count(for value: Double, current: Int) -> Int {
      let factor: Double = target == 0 ? value : value / target
      // No multiple of zero grows, so an empty target starts with what one instance would need.
      if current > 0, abs(factor - 1) <= threshold + Strategy.roundingError { return current }
      let wanted: Int = Strategy.count(roundingUp: factor * Double(max(current, 1)))
      return min(max(wanted, current - maxScaleDown), current + maxScaleUp)
    }
  }

  struct Threshold: Sendable, Equatable {
    enum Action: Sendable, Equatable {
      case delta(Int)
      case percentage(Double)
      case value(Int)
    }

    var bounds: Range<Double>
    var action: Action
    var trigger: Int

    func count(for values: [Double], current: Int) -> Int {
      guard values.count(where: bounds.contains) >= trigger else { return current }
      return switch action {
      case .delta(let delta): max(0, current + delta)
      case .percentage(let percent): Strategy.count(roundingUp: Double(current) * (1 + percent / 100))
      case .value(let count): count
      }
    }
  }

  /// How many values it takes to act.
  var neededValues: Int { if case .threshold(let threshold) = self { threshold.trigger } else { 1 } }

  /// - Parameter values: oldest first, the last one finite; none for `fixedValue`.
  func count(for values: [Double], current: Int) -> Int {
    switch self {
    case .targetValue(let strategy): values.last.map { strategy.count(for: $0, current: current) } ?? current
    case .threshold(let strategy): strategy.count(for: values, current: current)
    case .fixedValue(let count): count
    case .passThrough: values.last.map { Self.count(roundingUp: $0.rounded(.down)) } ?? current
    }
  }

  /// 10 × 1.1 is a little more than 11 in binary, and must not become 12.
  private static let roundingError: Double = 1e-9

  private static func count(roundingUp value: Double) -> Int {
    value > 0 ? max(1, Int(min(value - roundingError, Double(Policy.largestCount)).rounded(.up))) : 0
  }
}

extension Strategy {
  init(_ kind: AutoscalerSettings.StrategyKind, _ block: Options) throws(AutoscalerError) {
    var options: Options = block
    let strategy: Strategy? =
      switch kind {
      case .targetValue: try Self.targetValue(&options)
      case .threshold: try Self.threshold(&options)
      case .fixedValue: try options.integer("value").map(Strategy.fixedValue)
      case .passThrough: .passThrough
      }
    // First, because a misspelt option explains a missing one.
    try options.finish()
    guard let strategy else {
      throw options.error(
        kind == .threshold
          ? "set lower_bound, upper_bound or both, and exactly one of delta, percentage and value"
          : "\(kind == .fixedValue ? "value" : "target") is required")
    }
    self = strategy
  }

  private static func targetValue(_ options: inout Options) throws(AutoscalerError) -> Strategy? {
    let (target, threshold) = (try options.number("target"), try options.number("threshold") ?? 0.01)
    guard target ?? 0 >= 0, threshold >= 0 else { throw options.error("target and threshold must not be negative") }
    let up: Int = try options.integer("max_scale_up") ?? Policy.largestCount
    let down: Int = try options.integer("max_scale_down") ?? Policy.largestCount
    return target.map {
      .targetValue(TargetValue(target: $0, threshold: threshold, maxScaleUp: up, maxScaleDown: down))
    }
  }

  private static func threshold(_ options: inout Options) throws(AutoscalerError) -> Strategy? {
    let (lower, upper) = (try options.number("lower_bound"), try options.number("upper_bound"))
    let actions: [Threshold.Action] = [
      try options.integer("delta", least: -Policy.largestCount).map(Threshold.Action.delta),
      try options.number("percentage").map(Threshold.Action.percentage),
      try options.integer("value").map(Threshold.Action.value),
    ].compactMap { $0 }
    let trigger: Int = try options.integer("within_bounds_trigger", least: 1) ?? 5
    guard lower != nil || upper != nil, actions.count == 1 else { return nil }
    let (from, to) = (lower ?? -.infinity, upper ?? .infinity)
    guard from < to else { throw options.error("lower_bound must be less than upper_bound") }
    return .threshold(Threshold(bounds: from..<to, action: actions[0], trigger: trigger))
  }
}

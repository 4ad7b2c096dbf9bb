internal import Synchronization

/// How the values of this process are aggregated over time. The agent sets it before it records anything.
public enum Aggregation {
  private static let intervalLength: Atomic<Int64> = Atomic(10_000_000_000)
  private static let retentionLength: Atomic<Int64> = Atomic(60_000_000_000)
  private static let isPushing: Atomic<Bool> = Atomic(false)
  private static let origin: Int64 = Metrics.now

  /// Nanoseconds that the JSON output sums up. Quantiles cover the last whole interval and the current one.
  public static var interval: Int64 {
    get { intervalLength.load(ordering: .relaxed) }
    set { intervalLength.store(max(newValue, 1), ordering: .relaxed) }
  }

  /// Nanoseconds for which a series outlives the job or allocation that it is about.
  public static var retention: Int64 {
    get { retentionLength.load(ordering: .relaxed) }
    set { retentionLength.store(newValue, ordering: .relaxed) }
  }

  /// Whether timers keep their samples for `StatsdEncoder`.
  public static var keepsUnsentSamples: Bool {
    get { isPushing.load(ordering: .relaxed) }
    set { isPushing.store(newValue, ordering: .relaxed) }
  }

  /// The number of the interval that a monotonic time lies in.
  static func intervalNumber(at time: Int64) -> Int64 { max(time - origin, 0) / interval }
}

/// Count, sum and spread of some values.
public struct Statistics: Sendable, Equatable {
  /// How many values there were.
  public private(set) var count: Int = 0
  /// Their sum.
  public private(set) var sum: Double = 0
  /// The smallest; 0 without values.
  public private(set) var minimum: Double = 0
  /// The largest; 0 without values.
  public private(set) var maximum: Double = 0
  private var sumOfSquares: Double = 0

  /// 0 without values.
  public var mean: Double { count == 0 ? 0 : sum / Double(count) }

  /// The sample standard deviation; 0 with fewer than two values.
  public var standardDeviation: Double {
    count < 2 ? 0 : max((sumOfSquares - sum * mean) / Double(count - 1), 0).squareRoot()
  }

  init() {}

  /// Of one value.
  public init(_ value: Double) { add(value) }

  mutating func add(_ value: Double) {
    minimum = count == 0 ? value : min(minimum, value)
    maximum = count == 0 ? value : max(maximum, value)
    count += 1
    sum += value
    sumOfSquares += value * value
  }
}

/// A uniform random selection of a stream of values (reservoir sampling). It has all of them up to its capacity.
struct Reservoir: Sendable {
  static let capacity: Int = 512

  private(set) var samples: [Float] = []
  /// How many values were offered.
  private(set) var count: Int = 0
  private var random: UInt64 = 0x2545_F491_4F6C_DD1D

  mutating func add(_ value: Double) {
    count += 1
    if samples.count < Self.capacity { return samples.append(Float(value)) }
    random ^= random << 13
    random ^= random >> 7
    random ^= random << 17
    let place = Int(random.multipliedFullWidth(by: UInt64(count)).high)
    if place < Self.capacity { samples[place] = Float(value) }
  }

  /// The quantiles of the values of several reservoirs together, by nearest rank; NaN without values.
  static func quantiles(_ ranks: [Double], of reservoirs: [Reservoir]) -> [Double] {
    var weighted: [(value: Float, weight: Double)] = []
    for reservoir in reservoirs {
      for sample in reservoir.samples {
        weighted.append((sample, Double(reservoir.count) / Double(reservoir.samples.count)))
      }
    }
    weighted.sort { $0.value < $1.value }
    let total = Double(reservoirs.reduce(0) { $0 + $1.count })
    return ranks.map { rank in
      var passed: Double = 0
      for (value, weight) in weighted {
        passed += weight
        if passed >= rank * total { return Double(value) }
      }
      return weighted.last.map { Double($0.value) } ?? .nan
    }
  }
}

/// What was gathered in the current interval and in the one before it.
struct Intervals<Contents: Sendable>: Sendable {
  var current: Contents
  private(set) var previous: Contents
  private var number: Int64 = 0

  init(empty: Contents) { (current, previous) = (empty, empty) }

  /// The last whole interval; while there has been none, the first.
  var shown: Contents { number == 0 ? current : previous }

  @inline(__always)
  mutating func advance(to time: Int64, empty: @autoclosure () -> Contents) {
    let now: Int64 = Aggregation.intervalNumber(at: time)
    guard now > number else { return }
    previous = now == number + 1 ? current : empty()
    current = empty()
    number = now
  }
}

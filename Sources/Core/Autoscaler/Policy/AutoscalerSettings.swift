public import Codec

/// What the server's configuration says about how policies are read.
public struct AutoscalerSettings: Sendable, Equatable {
  /// The drivers of `apm` blocks.
  public enum Source: String, CaseIterable, Sendable {
    case usage = "nomad-apm"
    case prometheus, scheduler
  }

  /// The drivers of `target` blocks.
  public enum Provider: String, CaseIterable, Sendable {
    case group = "nomad-target"
    case awsASG = "aws-asg"
    case exec
  }

  /// The drivers of `strategy` blocks.
  public enum StrategyKind: String, CaseIterable, Sendable {
    case targetValue = "target-value"
    case threshold
    case fixedValue = "fixed-value"
    case passThrough = "pass-through"
  }

  /// For policies without a `cooldown`.
  public var defaultCooldown: Nanoseconds = .minutes(5)
  /// For policies without an `evaluation_interval`.
  public var defaultEvaluationInterval: Nanoseconds = .seconds(10)
  /// Whether all policies only record their decisions.
  public var isDryRun: Bool = false
  /// Whether the `scaling` blocks of jobs are followed.
  public var readsJobs: Bool = true
  /// By the name that checks use.
  public var sources: [String: Source] = ["nomad-apm": .usage, "scheduler": .scheduler]
  /// By the name that policies use.
  public var providers: [String: Provider] = ["nomad-target": .group, "nomad": .group]
  /// The providers whose protected instances stay, unless a policy says otherwise.
  public var protectingProviders: Set<String> = []
  /// By the name that checks use.
  public var strategies: [String: StrategyKind] = Dictionary(
    uniqueKeysWithValues: StrategyKind.allCases.map { ($0.rawValue, $0) })

  /// The defaults.
  public init() {}
}

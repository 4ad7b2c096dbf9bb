/// The sentences of statuses and events that are matched as well as shown. Stored records hold them, so none may change.
public enum StatusText {
  // MARK: Allocations

  /// The client description of an allocation that has timed out.
  public static let outOfTime: String = "allocation exceeded max_run_duration"
  /// The client description of a standby that has failed.
  public static let failedToPrepare: String = "Failed to prepare"
  /// The client description of an allocation that was stopped before any task could start.
  public static let stoppedBeforeStart: String = "The allocation was stopped before it began"
  /// The client description of an allocation that its node has interrupted.
  public static let interrupted: String = "Stopped before its work was done"

  /// What a client adds to the description of a running allocation that is over its disk size.
  public static let exceedsDisk: String = "the allocation exceeds its ephemeral_disk"

  /// Whether a client description says that.
  public static func reportsExcessDisk(_ description: String) -> Bool { description.contains(exceedsDisk) }

  // MARK: Deployments

  /// How the description of a deployment begins whose standby has failed.
  public static let preparationFailure: String = "Failed to prepare the new version"
  /// How the description of a deployment begins that has timed out.
  public static let progressDeadline: String = "Failed due to progress deadline"
  /// In the description of a failed deployment, this precedes the version that its job is rolled back to.
  public static let rollback: String = "rolling back to job version"

  /// The command that the description of a blocked deployment names when only an operator can end the wait.
  public static let unblockCommand: String = "serai deployment unblock"

  /// Whether the description of a deployment names it.
  public static func asksToUnblock(_ description: String) -> Bool { description.contains(unblockCommand) }

  /// Returns the version that the description of a failed deployment names as the target of a rollback.
  public static func rollbackTarget(ofDeployment description: String) -> UInt64? {
    guard let phrase = description.ranges(of: rollback).last else { return nil }
    return UInt64(description[phrase.upperBound...].dropFirst().prefix(while: \.isNumber))
  }

  // MARK: Restarts

  /// The reason of a restart that the `restart` block allows.
  public static let restartWithinPolicy: String = "Restart within policy"
  /// How the reason begins when the attempts of the `restart` block are used up.
  public static let attemptsExceeded: String = "Exceeded allowed attempts"
  /// The reason of a restart by `alloc restart`.
  public static let userRestart: String = "User requested task to restart"

  /// How the reason of a restart begins when a CSI plugin is unhealthy.
  public static let pluginPrefix: String = "CSI plugin "

  /// The reason of a restart by `check_restart`.
  public static func restartReason(forCheck name: String) -> String { "\(checkPrefix)check \"\(name)\"\(checkSuffix)" }

  private static let checkPrefix: String = "healthcheck: "
  private static let checkSuffix: String = " unhealthy"

  static func restartCause(ofRestarting reason: String) -> RestartCause? {
    reason == restartWithinPolicy || reason.hasPrefix(attemptsExceeded) ? .failure : nil
  }

  static func restartCause(ofSignal message: String) -> RestartCause? {
    if message.hasPrefix(userRestart) { return .user }
    if message.hasPrefix(pluginPrefix) { return .unhealthyPlugin }
    guard message.hasPrefix(checkPrefix) else { return nil }
    return .failedCheck(String(message.dropFirst(checkPrefix.count).dropLast(checkSuffix.count)))
  }

  // MARK: Health verdicts

  /// Whether an "Alloc Unhealthy" event says that checks did not pass.
  public static func blamesChecks(verdict: String) -> Bool { verdict.hasPrefix("Services") }

  /// Whether an "Alloc Unhealthy" event says that the allocation was not healthy for long enough.
  public static func blamesMinimumHealthyTime(verdict: String) -> Bool { verdict.contains("min_healthy_time") }
}

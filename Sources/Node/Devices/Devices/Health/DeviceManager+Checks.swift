internal import Async
internal import Codec
internal import Linux
internal import Model

/// Runs a plugin's check command on a device before its first task and after each task, never beside one.
extension DeviceManager {
  /// Of a device since a task last used it.
  enum CheckState { case running, done }

  private static let shownOutputCharacters: Int = 200
  /// How long a check that was killed may take to end. On a broken device it can be stuck in the kernel for good.
  private static let killWait: Nanoseconds = .seconds(5)

  /// Lets a task start if its devices are healthy and checked. It then counts as their user.
  /// - Returns: false if it has to wait for `changes`.
  public func admit(_ task: String, to ids: [String]) -> Bool {
    guard ids.allSatisfy({ problem(of: $0) == nil }) else { return false }
    for id in ids where checks[id] == nil { beginCheck(of: id) }
    if ids.contains(where: { checks[$0] == .running }) { return false }

    users[task] = ids
    return true
  }

  /// Counts a task that an earlier agent started as a user.
  public func adopt(_ task: String, on ids: [String]) { users[task] = ids }

  /// A task's processes have ended.
  public func release(_ task: String) {
    for id in users.removeValue(forKey: task) ?? [] where checks[id] != .running {
      checks[id] = nil
      if problem(of: id) == nil { beginCheck(of: id) }
    }
  }

  func repeatFailedChecks() async {
    for id in withdrawn.failedChecks.keys where withdrawn.disabled[id] == nil {
      guard let owner = owner(of: id), owner.device(id)?.healthy == true else { continue }
      if owner.policy.checkCommand.isEmpty { await enforce { $0.failedChecks[id] = nil } } else { beginCheck(of: id) }
    }
  }

  private func beginCheck(of id: String) {
    guard let owner = owner(of: id), !owner.policy.checkCommand.isEmpty, checks[id] != .running else { return }
    if users.values.joined().contains(id) || loans.isLent(id) { return }
    checks[id] = .running

    let timeout: Nanoseconds = owner.policy.checkTimeout
    let watchdog: Task<Void, Never> = Task {
      guard await sleep(for: .nanoseconds((timeout + Self.killWait).count)) else { return }
      await enforce { $0.failedChecks[id] = "it has not ended after \(timeout)" }
    }
    Task {
      let failure: String? = await runCheck(of: id, at: owner)
      watchdog.cancel()
      await enforce { $0.failedChecks[id] = failure }
      checks[id] = .done
      changes.notify()
    }
  }

  /// - Returns: why it failed; nil if it passed.
  private func runCheck(of id: String, at owner: Running) async -> String? {
    guard let group = owner.group(of: id), let program = owner.policy.checkCommand.first else { return nil }
    var device: AllocatedDeviceResource = .init()
    device.vendor = group.vendor
    device.type = group.type
    device.name = group.name
    device.deviceIDs = [id]

    do {
      let reservation: DeviceReservation = try await reserve([device])
      var variables: [String: String] = owner.plugin.environment
      for more in [reservation.hostEnvs, reservation.envs, ["SERAI_DEVICE_ID": id]] { variables.merge(more) { $1 } }

      let environment: [String] = PluginProcess.environment(with: variables)
      let result: ProgramResult = try await BlockingPool.shared.run { [policy = owner.policy] in
        try SpawnRequest(path: program, arguments: policy.checkCommand, environment: environment)
          .run(timeout: .nanoseconds(policy.checkTimeout.count))
      }
      return result.status.exitCode == 0 ? nil : Self.describe(result)
    } catch let error as SystemError where error.errno == .timedOut {
      return "it was killed after \(owner.policy.checkTimeout)"
    } catch {
      return "\(error)"
    }
  }

  private static func describe(_ result: ProgramResult) -> String {
    let ending: String = result.status.exitCode.map { "exit status \($0)" } ?? "a signal ended it"
    let printed: String = .init(decoding: result.errors.isEmpty ? result.output : result.errors, as: UTF8.self)
    guard let line = printed.split(whereSeparator: \.isNewline).last else { return ending }
    return "\(ending): \(String(line.unicodeScalars.prefix(shownOutputCharacters)))"
  }
}

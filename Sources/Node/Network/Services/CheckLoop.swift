internal import Async
internal import Codec
internal import Lifecycle
internal import Log
internal import Model
internal import Net
internal import Netlink
package import Workload

extension ServiceProbe {
  /// Runs a check at once and then at its interval, until the task is cancelled or the context has ended.
  package func follow<Hook>(
    _ check: PlannedCheck, for hook: HookReference<Hook>,
    _ record: @escaping @Sendable (CheckBoard.Outcome, Hook, isolated any HookContext) -> Void
  ) -> Task<Void, Never> {
    Task {
      var next: ContinuousClock.Instant = .now
      repeat {
        let outcome: CheckBoard.Outcome?
        if case .script(let task, let command) = check.kind {
          outcome = await hook {
            await $1.runScriptCheck(command, in: task, timeout: .nanoseconds(check.timeout.count))
          }
        } else if let path = check.namespacePath {
          outcome = await ask(check, guardedBy: .confined(to: check.address, inNamespace: path))
        } else {
          guard let dialGuard = await hook({ $1.dialGuard(for: .check) }) else { return }
          outcome = await ask(check, guardedBy: dialGuard)
        }
        // The service is being stopped, so a failure means nothing.
        guard let outcome, !Task.isCancelled else { return }
        await hook { hook, context in
          var outcome = outcome
          outcome.output = context.redacted(outcome.output, of: check.task)
          record(outcome, hook, context)
        }
        // A slow answer is not made up for.
        next = max(next + .nanoseconds(check.interval.count), .now)
      } while await sleep(for: ContinuousClock.now.duration(to: next))
    }
  }
}

extension DialGuard {
  /// Connects inside an allocation's network namespace, and follows no redirection out of it.
  fileprivate static func confined(to own: String, inNamespace path: String) -> DialGuard {
    DialGuard(
      { _, address in
        guard let address, !address.isLoopback, address != IPAddress(own) else { return nil }
        return "a private service's check stays in its allocation"
      },
      // If the namespace has gone, no socket is opened and the check fails.
      network: { open in try? NetworkNamespace(path: path).run(open) })
  }
}

extension HookContext {
  /// Runs a script check once, as `alloc exec` would: in the task's sandbox, as its user and with its environment. Exit
  /// status 0 passes and 1 warns. Ends early when the calling task is cancelled.
  fileprivate func runScriptCheck(_ command: [String], in task: String, timeout: Duration) async -> CheckBoard.Outcome {
    do throws(ClientError) {
      let (status, text) = try await session(ExecRequest(task: task, command: command, hasTerminal: false)).capture(
        timeout: timeout)
      guard let status else {
        return CheckBoard.Outcome(
          status: .critical, output: "nomad: the script timed out and was killed" + (text.isEmpty ? "" : "\n" + text))
      }
      return CheckBoard.Outcome(
        status: status == 0 ? .passing : status == 1 ? .warning : .critical,
        output: text.isEmpty ? "nomad: exit status \(status)" : text)
    } catch {
      return CheckBoard.Outcome(status: .critical, output: "nomad: \(error.message)")
    }
  }

  /// Acts on a check's `check_restart`.
  func restart(for check: PlannedCheck, output: String) {
    log.info("restarting because a check is failing", ["check": check.name, "output": output])
    let reason: String = StatusText.restartReason(forCheck: check.name)

    // Any task may be the one behind a group's service. The `task` of its script only says where that runs.
    for name in check.task.isEmpty ? machine.order : [check.task] {
      handle(.task(name, .unhealthy(reason: reason, checkOutput: output)))
    }
  }
}

import Codec
import HTTP
import Linux
import Testing

/// A running task that a test looks into.
struct RunningTask {
  let agent: Agent
  let allocation: Allocation
  private let job: String

  init(_ job: String, on agent: Agent) async throws {
    (self.agent, self.job) = (agent, job)
    allocation = try await agent.allocation(of: job, being: "running")
    // An agent that is killed leaves them for the next one, and there is none.
    let files = ["/run", "/dev", "/dev/shm"].map { "\($0)/serai-*-0/\(allocation.id)*" }.joined(separator: " ")
    agent.scratch.atEnd { _ = try await agent.scratch.run("/bin/sh", ["-c", "rm -rf " + files]) }
  }

  /// What a shell command prints in the task, without the line break at its end.
  func output(_ script: String) async throws -> String {
    let text = try await agent.succeeds("alloc", "exec", "-i=false", "-t=false", allocation.id, "/bin/sh", "-c", script)
    return text.hasSuffix("\n") ? String(text.dropLast()) : text
  }

  /// Waits until a command prints something else, through restarts of the task.
  func change(of script: String, from old: String) async throws -> String {
    try await eventually("`\(script)` prints something new", every: .milliseconds(200), orSay: { await events }) {
      (try? await output(script)).flatMap { $0 == old || $0.isEmpty ? nil : $0 }
    }
  }

  var report: TaskReport {
    get async throws { try await agent.allocations(of: job).last?.task ?? TaskReport(json: .null) }
  }
  var events: String { get async { ((try? await report.messages) ?? []).joined(separator: "\n") } }
}

extension Agent {
  /// Waits until the newest allocation of a job has an event with this text in it.
  @discardableResult func event(of job: String, containing text: String) async throws -> Allocation {
    try await allocation(of: job, "an event says \"\(text)\"") { $0.task.messages.contains { $0.contains(text) } }
  }
}

/// HCL for a template that is written to `secrets/<file>` without a splay.
func secretTemplate(_ file: String, _ text: String, mode: String = "noop") -> String {
  """
  template {
    destination = "secrets/\(file)"
    change_mode = "\(mode)"
    splay       = "0s"
    \(mode == "signal" ? "change_signal = \"SIGHUP\"" : "")
    data        = <<-EOT
      \(text)
    EOT
  }

  """
}

import Codec
import HTTP
import Model
import State
import Testing

@testable import Server

/// Reasons quote logs and nodes only to those who may read them.
@Suite(.timeLimit(.minutes(10))) struct ReasonRightsTests {
  @Test func stderrNeedsReadLogsAndAttributesNeedNodeRead() async throws {
    try await SecuredAPI.with { api in
      let allocation: StoredAllocation = try api.allocation
      let name: String = try #require(allocation.group?.tasks.first).name
      var (update, task, run) = (AllocationStatusChange(), TaskState(), TaskRun())
      (task.state, task.failed) = (.dead, true)
      task.events = [TaskEvent(.terminated, time: 1, message: "", details: ["exit_code": "7"])]
      (update.id, update.clientStatus, update.taskStates) = (allocation.id, .failed, [name: task])
      (run.allocationID, run.task, run.outcome) = (allocation.id, name, "failed")
      run.stderr.bytes = Array("last words\n".utf8)
      var (updates, recording) = (AllocationClientUpdates(), RunRecording())
      (updates.updates, recording.nodeID, recording.runs) = ([update], api.node.id, [run])
      _ = try await api.test.server.core.propose(.allocationClientUpdates(updates))
      _ = try await api.test.server.core.propose(.runRecording(recording))
      try await api.manage(.put, "/v1/deployment/fail/\(allocation.deploymentID)", "{}")
      let constraint: String = #""Constraints":[{"LTarget":"${attr.kernel.name}","Operand":"=","RTarget":"plan9"}],"#
      let picky: String = job("picky").replacing(#""TaskGroups""#, with: constraint + #""TaskGroups""#)
      try await api.manage(.put, "/v1/jobs?namespace=prod", picky)

      let reader = try await api.token("jobs", #"namespace "prod" { capabilities = ["read-job"] }"#)
      for (secret, seesAll) in [(reader.secret, false), (api.root, true)] {
        let failures = try await api.ask(.get, "/v1/deployment/failures/\(allocation.deploymentID)", as: secret).text
        #expect(failures.contains("exited with status 7") && failures.contains("last words") == seesAll, "\(failures)")
        let why = try await api.ask(.get, "/v1/job/picky/why?namespace=prod", as: secret).text
        #expect(why.contains("plan9") && why.contains("linux") == seesAll, "\(why)")
      }
    }
  }
}

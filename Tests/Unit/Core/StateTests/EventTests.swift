import Codec
import Model
import Testing

@testable import State

/// The expected types are those that Nomad 1.11.3 sends.
@Suite struct EventTypeTests {
  private struct Log {
    var state = State()

    /// "TOPIC TYPE" of each event of an entry.
    mutating func events(_ entry: LogEntry) throws -> [String] {
      try state.apply(entry, index: state.reader.index + 2, time: .zeroValue).get().events.map {
        "\($0.topic) \($0.type)" + ($0.isDeletion ? " deleted \(($0.subject.record as? Job)?.priority ?? 0)" : "")
      }
    }

    mutating func register() throws -> [String] {
      var registration = JobRegistration()
      (registration.job.id, registration.job.namespace, registration.job.priority) = ("web", "default", 70)
      var group = TaskGroup()
      group.name = "group"
      registration.job.taskGroups = [group]
      return try events(.jobRegistration(registration))
    }
  }

  @Test func aJobThatIsGoneComesWholeAndSaysSo() throws {
    var log = Log()
    #expect(try log.register() == ["Job JobRegistered"])
    var stability = JobStability()
    (stability.namespace, stability.jobID, stability.stable) = ("default", "web", true)
    #expect(try log.events(.jobStability(stability)) == [])
    var stop = JobDeregistration()
    (stop.namespace, stop.jobID) = ("default", "web")
    #expect(try log.events(.jobDeregistration(stop)) == ["Job JobDeregistered"])
    stop.purge = true
    #expect(try log.events(.jobDeregistration(stop)) == ["Job JobDeregistered deleted 70"])
  }

  @Test func onlyAScalingThatChangesTheCountRegistersTheJob() throws {
    var log = Log()
    _ = try log.register()
    var scaling = JobScaling()
    (scaling.namespace, scaling.jobID, scaling.group) = ("default", "web", "group")
    #expect(try log.events(.jobScaling(scaling)) == [])
    scaling.event.count = 3
    #expect(try log.events(.jobScaling(scaling)) == ["Job JobRegistered"])
  }

  @Test func aPlanThatPlacesNothingOnlyUpdatesItsEvaluation() throws {
    var log = Log()
    _ = try log.register()
    var evaluation = Evaluation()
    (evaluation.id, evaluation.namespace, evaluation.jobID) = (Identifier(high: 1, low: 1), "default", "web")
    evaluation.status = .complete
    var plan = PlanResult()
    (plan.namespace, plan.jobID, plan.evaluations) = ("default", "web", [evaluation])
    let events = try log.events(.planResult(plan))
    #expect(events.first == "Evaluation EvaluationUpdated" && events.allSatisfy { $0.hasSuffix("EvaluationUpdated") })
  }
}

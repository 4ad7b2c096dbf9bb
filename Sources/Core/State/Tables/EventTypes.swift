import Codec
import Model

/// The events of a log entry, with the types that Nomad gives the same changes.
extension Changes {
  /// One event for each record that the entry changed, as it is after the entry.
  public var events: [ChangeEvent] {
    let isPlacement: Bool = records.contains {
      switch $0 {
      case .allocation, .deployment: true
      default: false
      }
    }
    var found: [ChangeEvent] = jobHealth.map { health in
      let subject = EventSubject(key: health.jobID, namespace: health.namespace, record: health)
      return ChangeEvent(topic: ChangeEvent.healthTopic, subject: subject, type: "JobHealthChanged")
    }
    var places: [[String]: Int] = [:]
    func add(_ event: ChangeEvent, as type: String) {
      var event: ChangeEvent = event
      event.type = type
      let name: [String] = [event.topic.description, event.subject.namespace, event.subject.key, type]
      if let place = places[name] { return found[place] = event }
      places[name] = found.count
      found.append(event)
    }
    for record in records {
      let types: [String] = eventTypes(of: record, isPlacement: isPlacement)
      guard !types.isEmpty, var event = record.event else { continue }
      if case .row(let row) = record, row.table == .variables { event.isDeletion = row.isRemoval }
      for type in types { add(event, as: type) }
    }
    for job in removedJobs {
      guard var event = JobTable.event(for: job) else { continue }
      event.isDeletion = true
      add(event, as: entryKind == Kind.reaping ? "JobBatchDeregistered" : "JobDeregistered")
    }
    return found
  }

  /// The values of `LogEntry.kind` that are exceptions below.
  private enum Kind {
    static let jobStability: UInt8 = 3
    static let jobVersionTagging: UInt8 = 4
    static let ofNodes: ClosedRange<UInt8> = 5...9
    static let planResult: UInt8 = 11
    static let deploymentStatusUpdates: UInt8 = 14
    static let reaping: UInt8 = 22
    static let childJobLaunch: UInt8 = 23
    static let jobScaling: UInt8 = 24
  }

  /// In Nomad an event's type names the kind of the entry, whichever record it is about. Its documentation has `NodeEvent`
  /// and `NodeEligibility` for kinds 7 and 8, but these are what it sends.
  private static let entryTypes: [UInt8: String] = [
    1: "JobRegistered", 2: "JobDeregistered", 5: "NodeRegistration", 6: "NodeDeregistration", 7: "NodeStreamEvent",
    8: "NodeDrain", 9: "NodeDrain", 10: "EvaluationUpdated", 11: "PlanResult", 12: "AllocationUpdated",
    13: "AllocationUpdateDesiredStatus", 14: "DeploymentStatusUpdate", 15: "DeploymentPromotion",
    16: "DeploymentAllocHealth", 23: "JobRegistered", 53: "CSIVolumeRegistered", 54: "CSIVolumeDeregistered",
    55: "CSIVolumeClaim",
  ]

  /// Nomad writes a plan and the end of its evaluation in two entries, as it does a node and the evaluations that it causes.
  /// It ends a successful deployment in a plan, and reports no garbage collection except that of jobs and nodes.
  private func eventTypes(of record: Change, isPlacement: Bool) -> [String] {
    let type: String? = Self.entryTypes[entryKind]
    switch record {
    case .evaluation(let evaluation):
      if entryKind == Kind.planResult {
        return isPlacement && evaluation.value.status == .complete
          ? ["PlanResult", "EvaluationUpdated"] : ["EvaluationUpdated"]
      }
      return [Kind.ofNodes.contains(entryKind) ? "EvaluationUpdated" : type ?? "EvaluationUpdated"]
    case .job(_, let job):
      if [Kind.jobStability, Kind.jobVersionTagging, Kind.reaping].contains(entryKind) { return [] }
      if entryKind == Kind.planResult, !isPlacement { return ["EvaluationUpdated"] }
      // Noting a parent's launch or a scaling event registers nothing.
      if entryKind == Kind.jobScaling || entryKind == Kind.childJobLaunch, job.spec.value.jobModifyIndex != index {
        return []
      }
      return [endsDeployment ? "PlanResult" : type ?? "JobRegistered"]
    case .deployment(let deployment):
      return [
        deployment.value.status == .successful && endsDeployment ? "PlanResult" : type ?? "DeploymentStatusUpdate"
      ]
    case .allocation: return [type ?? "AllocationUpdated"]
    case .node: return [type ?? "NodeRegistration"]
    case .nodeRemoved: return ["NodeDeregistration"]
    case .service: return ["ServiceRegistration"]
    case .serviceRemoved: return ["ServiceDeregistration"]
    case .row(let row): return row.hasEvents ? eventType(of: row, entryType: type).map { [$0] } ?? [] : []
    case .jobRemoved, .allocationRemoved, .evaluationRemoved, .deploymentRemoved, .schedulerConfiguration: return []
    }
  }

  private func eventType(of row: ChangedRow, entryType: String?) -> String? {
    switch row.table {
    case .hostVolumes: row.isRemoval ? "HostVolumeDeleted" : entryType ?? "HostVolumeRegistered"
    case .csiVolumes: row.isRemoval ? "CSIVolumeDeregistered" : entryType ?? "CSIVolumeRegistered"
    case .csiPlugins: entryType
    // Renewing a lock changes nothing that the event shows.
    case .variables:
      row.isRemoval || row.row(of: VariableTable.self)?.value.modifyIndex == index ? "VariableUpdated" : nil
    default: row.event.map { $0.topic.description + (row.isRemoval ? "Deleted" : "Upserted") }
    }
  }

  private var endsDeployment: Bool {
    entryKind == Kind.deploymentStatusUpdates
      && records.contains { if case .deployment(let row) = $0 { row.value.status == .successful } else { false } }
  }
}

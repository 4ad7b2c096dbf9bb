public import Codec
import Model

/// The record that an event is about, and the keys by which subscribers select it.
public struct EventSubject: Sendable {
  /// The record's key within its topic.
  public var key: String
  /// Empty for a record that belongs to no namespace.
  public var namespace: String = ""
  /// Other keys that select the event, such as the job of an allocation.
  public var filterKeys: [String] = []
  /// The record, in the form that the API shows.
  public var record: any Record
}

/// A change as the event stream reports it.
public struct ChangeEvent: Sendable {
  /// The topic, which is also the name of the record in the payload.
  public let topic: StaticString
  /// What changed.
  public let subject: EventSubject
  /// The event's type, if it does not follow from the kind of the log entry.
  public var type: String?

  /// Services are a view of the allocations, not a stored table.
  fileprivate static let serviceTopic: StaticString = "Service"

  /// All topics that have events, sorted.
  public static let topics: [String] =
    (Table.stored.compactMap { $0.eventTopic } + [serviceTopic]).map(\.description).sorted()
}

extension Changes.Change {
  /// The event for this change; nil if the event stream does not report it.
  public var event: ChangeEvent? {
    switch self {
    case .row(let row): row.event
    case .node(let row), .nodeRemoved(let row): NodeTable.event(for: row)
    case .job(_, let row): JobTable.event(for: row)
    case .jobRemoved(let key): JobTable.removalEvent(for: key)
    case .evaluation(let row): EvaluationTable.event(for: row)
    case .allocation(let row), .allocationRemoved(let row): AllocationTable.event(for: row)
    case .deployment(let row): DeploymentTable.event(for: row)
    case .service(let service): Self.event(for: service, type: "ServiceRegistration")
    case .serviceRemoved(let service): Self.event(for: service, type: "ServiceDeregistration")
    case .evaluationRemoved, .deploymentRemoved, .schedulerConfiguration: nil
    }
  }

  private static func event(for service: ServiceRegistration, type: String) -> ChangeEvent {
    let subject = EventSubject(
      key: service.id, namespace: service.namespace, filterKeys: [service.jobID, service.serviceName], record: service)
    return ChangeEvent(topic: ChangeEvent.serviceTopic, subject: subject, type: type)
  }
}

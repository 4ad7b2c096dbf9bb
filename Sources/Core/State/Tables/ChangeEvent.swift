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
  /// Keys that select the event too, and that Nomad's `FilterKeys` lack.
  public var unlistedKeys: [String] = []
  /// The record, in the form that the API shows.
  public var record: any Record
}

/// A change as the event stream reports it.
public struct ChangeEvent: Sendable {
  /// What subscribers select it by.
  public let topic: StaticString
  /// What changed.
  public let subject: EventSubject
  /// What happened. `Changes.events` sets it.
  public var type: String = ""
  /// Whether the payload says `Deleted`, as that of a purged job or variable does.
  public var isDeletion: Bool = false

  /// The name of the record in the payload.
  public var payloadName: StaticString {
    switch topic.description {
    case "HostVolume", "CSIVolume": "Volume"
    case "CSIPlugin": "Plugin"
    case "ACLAuthMethod": "AuthMethod"
    case "Variable": "Metadata"
    default: topic
    }
  }

  /// Services are a view of the allocations, not a stored table.
  fileprivate static let serviceTopic: StaticString = "Service"

  /// A job's health is derived, too.
  public static let healthTopic: StaticString = "JobHealth"

  /// All topics that have events, sorted.
  public static let topics: [String] =
    (Table.stored.compactMap { $0.eventTopic } + [serviceTopic, healthTopic]).map(\.description).sorted()
}

extension Changes.Change {
  /// The topic and the subject of this change's event; nil if it has none.
  var event: ChangeEvent? {
    switch self {
    case .row(let row): row.event
    case .node(let row), .nodeRemoved(let row): NodeTable.event(for: row)
    case .job(_, let row): JobTable.event(for: row)
    case .evaluation(let row): EvaluationTable.event(for: row)
    case .allocation(let row): AllocationTable.event(for: row)
    case .deployment(let row): DeploymentTable.event(for: row)
    case .service(let service), .serviceRemoved(let service): Self.event(for: service)
    case .jobRemoved, .allocationRemoved, .evaluationRemoved, .deploymentRemoved, .schedulerConfiguration: nil
    }
  }

  private static func event(for service: ServiceRegistration) -> ChangeEvent {
    let subject = EventSubject(
      key: service.id, namespace: service.namespace, filterKeys: [service.jobID, service.serviceName], record: service)
    return ChangeEvent(topic: ChangeEvent.serviceTopic, subject: subject)
  }
}

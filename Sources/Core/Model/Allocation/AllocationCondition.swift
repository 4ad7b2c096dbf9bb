public import Codec

/// What a client knows of an allocation's health besides its task states. It is reported only when it changes.
public struct AllocationCondition: Record {
  /// The checks of all its services, of either provider and wherever they run.
  public var checks: [ReportedCheck] = []
  /// Tasks that run again after repeated failures, and have not yet run long enough to count as recovered.
  public var unsettledTasks: [String] = []
  /// How far a standby is.
  public var preparation: PreparationPhase = .fetching
  /// The digests of its tasks' images, by full name.
  public var images: [String: String] = [:]
  /// Absent until a source of its templates changes.
  @Indirect public var templates: TemplateStatus?
  /// How often it has tried each destination that its network policy does not name.
  public var egress: [String: Int] = [:]
  /// A running task could not be given the limits of an update in place, so the allocation has to be replaced.
  public var refusesResize: Bool = false
  /// How far it is with its `DiskOrder`.
  @Indirect public var disk: DiskProgress?
  /// It was restarted on request, and has not been healthy for `min_healthy_time` since.
  public var isVerifying: Bool = false

  /// What still matters when the allocation has ended: the changes that broke it, and its disk.
  public var afterEnd: AllocationCondition {
    var kept: AllocationCondition = AllocationCondition()
    if let templates, !templates.failed.isEmpty {
      var status: TemplateStatus = TemplateStatus()
      (status.failed, status.failure) = (templates.failed, templates.failure)
      kept.templates = status
    }
    kept.egress = egress
    kept.disk = disk
    return kept
  }

  /// No checks, and no task in doubt.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Checks", &checks)
    v.field(2, "UnsettledTasks", &unsettledTasks)
    v.field(3, "Preparation", &preparation)
    v.field(4, "Images", &images)
    v.field(5, "Templates", &_templates)
    v.field(6, "Egress", &egress)
    v.field(171, "RefusesResize", &refusesResize)
    v.field(172, "Disk", &_disk)
    v.field(173, "IsVerifying", &isVerifying)
  }
}

/// The state of one health check, as the servers know it.
public struct ReportedCheck: Record {
  /// `pending`: it has no result yet. `unknown`: Consul runs it and does not answer.
  public enum Status: String, ClosedText {
    case pending, passing, warning, critical, unknown
  }

  /// For people.
  public var name: String = ""
  /// The name of its service.
  public var service: String = ""
  /// The task that declares the service; empty for the group.
  public var task: String = ""
  /// The port of its service, which tells services of one name apart.
  public var portLabel: String = ""
  /// After the check's thresholds.
  public var status: Status = .pending
  /// The beginning of what the check said when it reached this status; empty while it passes.
  public var output: String = ""
  /// Whether the allocation's health does not depend on it, as with `on_update = "ignore"`.
  public var isReadiness: Bool = false
  /// Whether a warning leaves the allocation healthy.
  public var ignoresWarnings: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Service", &service)
    v.field(3, "Task", &task)
    v.field(4, "PortLabel", &portLabel)
    v.field(5, "Status", &status)
    v.field(6, "Output", &output)
    v.field(7, "Readiness", &isReadiness)
    v.field(8, "IgnoresWarnings", &ignoresWarnings)
  }
}

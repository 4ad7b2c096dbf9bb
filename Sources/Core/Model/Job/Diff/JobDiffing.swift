public import Codec

// The structural diff in the shape that `job plan` and `GET /v1/job/:id/versions?diffs=true` show.

extension JobDiff {
  /// - Parameters:
  ///   - old: nil for a job that is new.
  ///   - new: nil for a job that goes.
  public init(from old: Job?, to new: Job?) {
    self.init()
    let change = JobDiff.compare("Job", old, new, skipping: ["TaskGroups"]) { $0.taskGroups = [] }
    id = new?.id ?? old?.id ?? ""
    fields = change.fields.map(FieldDiff.init)
    objects = change.objects.map(ObjectDiff.init)
    taskGroups = pairs(old?.taskGroups ?? [], new?.taskGroups ?? [], { $0.name }).map {
      TaskGroupDiff(from: $0, to: $1)
    }
    type = DiffType(change.kind)
    if type == .none && taskGroups.contains(where: { $0.type != .none }) { type = .edited }
  }

  /// Says in the diff what the scheduler would do: how many instances of each group are created, updated or destroyed,
  /// and what the changes of tasks lead to.
  public mutating func annotate(with annotations: PlanAnnotations) {
    for index in taskGroups.indices {
      taskGroups[index].annotate(with: annotations.desiredTGUpdates[taskGroups[index].name] ?? DesiredUpdates())
    }
  }

  /// Shows that a tag of a group stands for another digest.
  public mutating func addImage(_ image: String, from old: String, to new: String, inGroup name: String) {
    guard let index = taskGroups.firstIndex(where: { $0.name == name }) else { return }
    var field: FieldDiff = FieldDiff()
    (field.type, field.name, field.old, field.new) = (.edited, "Image[\(image)]", old, new)
    taskGroups[index].fields.append(field)
    if taskGroups[index].type == .none { taskGroups[index].type = .edited }
    if type == .none { type = .edited }
  }

  /// Most objects are called by the block that users write, and lists of them in the singular.
  private static let objectNames = [
    "Affinities": "Affinity", "Identities": "Identity", "ReservedPorts": "Static Port", "DynamicPorts": "Dynamic Port",
    "Connect": "ConsulConnect", "Proxy": "ConsulProxy", "Upstreams": "ConsulUpstreams", "Gateway": "ConsulGateway",
    "Constraints": "Constraint", "Spreads": "Spread", "Networks": "Network", "Services": "Service", "Checks": "Check",
    "Artifacts": "Artifact", "Templates": "Template", "VolumeMounts": "VolumeMount", "Volumes": "Volume",
    "Devices": "Device", "Actions": "Action", "ScalingPolicies": "ScalingPolicy", "Secrets": "Secret",
    "Regions": "Region", "Listeners": "Listener", "Links": "Link",
  ]

  @Sendable private static func objectName(_ field: String) -> String { objectNames[field] ?? field }

  /// - Parameter dropParts: removes what has a diff of its own, so that no tree is built for it here.
  fileprivate static func compare<Part: Record>(
    _ name: String, _ old: Part?, _ new: Part?, skipping: Set<String>, dropParts: (inout Part) -> Void = { _ in }
  ) -> ObjectChange {
    func trimmed(_ part: Part) -> Part {
      var part = part
      dropParts(&part)
      return part
    }
    let diff = StructuralDiff(objectName: objectName)
    let before = old.map(trimmed)
    let after = new.map(trimmed)
    if before == after { return diff.compare(name, nil, nil, contextual: false) }
    return diff.compare(name, before?.tree, after?.tree, contextual: false, skipping: skipping)
  }
}

/// Elements of two lists paired by key, in the order of the keys.
private func pairs<T>(_ old: [T], _ new: [T], _ key: (T) -> String) -> [(T?, T?)] {
  let before = Dictionary(old.map { (key($0), $0) }) { first, _ in first }
  let after = Dictionary(new.map { (key($0), $0) }) { first, _ in first }
  return Set(before.keys).union(after.keys).sorted().map { (before[$0], after[$0]) }
}

extension DiffType {
  init(_ kind: ChangeKind) {
    switch kind {
    case .none: self = .none
    case .added: self = .added
    case .deleted: self = .deleted
    case .edited: self = .edited
    }
  }
}

extension FieldDiff {
  /// A changed field in the form of the API.
  public init(_ change: FieldChange) {
    self.init()
    type = DiffType(change.kind)
    name = change.name
    old = change.old
    new = change.new
  }
}

extension ObjectDiff {
  /// A structural difference in the form of the API.
  public init(_ change: ObjectChange) {
    self.init()
    type = DiffType(change.kind)
    name = change.name
    fields = change.fields.map(FieldDiff.init)
    objects = change.objects.map(ObjectDiff.init)
  }
}

extension TaskGroupDiff {
  /// - Parameters:
  ///   - old: nil for a group that is new.
  ///   - new: nil for a group that goes.
  public init(from old: TaskGroup?, to new: TaskGroup?) {
    self.init()
    let change = JobDiff.compare("Group", old, new, skipping: ["Name", "Tasks"]) { $0.tasks = [] }
    name = new?.name ?? old?.name ?? ""
    fields = change.fields.map(FieldDiff.init)
    objects = change.objects.map(ObjectDiff.init)
    tasks = pairs(old?.tasks ?? [], new?.tasks ?? [], { $0.name }).map { TaskDiff(from: $0, to: $1) }
    type = DiffType(change.kind)
    if type == .none && tasks.contains(where: { $0.type != .none }) { type = .edited }
  }

  mutating func annotate(with desired: DesiredUpdates) {
    let counts: [(String, UInt64)] = [
      ("ignore", desired.ignore), ("create", desired.place), ("migrate", desired.migrate), ("destroy", desired.stop),
      ("in-place update", desired.inPlaceUpdate), ("create/destroy update", desired.destructiveUpdate),
      ("canary", desired.canary),
    ]
    for (name, count) in counts where count > 0 { updates[name] = count }
    for index in fields.indices where fields[index].name == "Count" {
      switch (Int(fields[index].old) ?? 0, Int(fields[index].new) ?? 0) {
      case (let old, let new) where old < new: fields[index].annotations.append("forces create")
      case (let old, let new) where old > new: fields[index].annotations.append("forces destroy")
      default: break
      }
    }

    // Whether a new size needs a new allocation depends on the nodes, so the scheduler's answer counts.
    let resizes: Bool = desired.inPlaceUpdate > 0 && desired.destructiveUpdate == 0 && desired.canary == 0
    for index in tasks.indices { tasks[index].annotate(inGroup: type, resizes: resizes) }
  }
}

extension TaskDiff {
  /// - Parameters:
  ///   - old: nil for a task that is new.
  ///   - new: nil for a task that goes.
  public init(from old: JobTask?, to new: JobTask?) {
    self.init()
    let change = JobDiff.compare("Task", old, new, skipping: ["Name"])
    type = DiffType(change.kind)
    name = new?.name ?? old?.name ?? ""
    fields = change.fields.map(FieldDiff.init)
    objects = change.objects.map(ObjectDiff.init)
  }

  /// Changes that a running task takes without being started again.
  private static let inPlace: Set<String> = ["KillTimeout", "Service", "Constraint", "Affinity", "LogConfig"]

  mutating func annotate(inGroup group: DiffType, resizes: Bool) {
    // A task of a new or vanishing group comes and goes with the group's count.
    switch type {
    case .none: return
    case .added: annotations.append(group == .edited ? "forces create/destroy update" : "forces create")
    case .deleted: annotations.append(group == .edited ? "forces create/destroy update" : "forces destroy")
    case .edited:
      let changed = fields.filter { $0.type != .none }.map(\.name) + objects.filter { $0.type != .none }.map(\.name)
      let switchesLogs = objects.contains { object in
        object.name == "LogConfig" && object.fields.contains { $0.name == "Disabled" && $0.type == .edited }
      }
      let destructive =
        switchesLogs || changed.contains { !TaskDiff.inPlace.contains($0) && !(resizes && $0 == "Resources") }
      annotations.append(destructive ? "forces create/destroy update" : "forces in-place update")
    }
  }
}

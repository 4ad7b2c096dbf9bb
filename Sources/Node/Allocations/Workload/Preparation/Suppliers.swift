package import Codec
package import Drivers
internal import Linux
package import Model

/// Says what could still supply an input of a standby's task before that task starts. Pure.
///
/// A job does not declare what its tasks make for each other, and their commands are not read for hints. Only the job's
/// structure counts, and `update { prepare }` overrides it.
package struct Suppliers: Sendable {
  /// Tasks of these drivers change the host only where something is mounted.
  private static let isolatingDrivers: Set<String> = ["exec", "java", "docker", "podman", "qemu"]
  /// The beginnings of the variables that the allocation's own network decides.
  private static let addressVariables: [String] = ["NOMAD_ALLOC_IP_", "NOMAD_ALLOC_ADDR_", "NOMAD_ALLOC_INTERFACE_"]

  private let group: TaskGroup
  private let task: JobTask
  private let mode: PreparationMode
  private let directories: TaskDirectories
  private let interpolation: Interpolation
  private let laterArtifacts: [TaskArtifact]

  /// - Parameter laterArtifacts: those of the task that are deferred.
  package init(
    of task: JobTask, in plan: AllocationPlan, directories: TaskDirectories, interpolation: Interpolation,
    laterArtifacts: [TaskArtifact] = []
  ) {
    group = plan.group
    mode = plan.preparationMode
    self.task = task
    self.directories = directories
    self.interpolation = interpolation
    self.laterArtifacts = laterArtifacts
  }

  private var earlierTasks: [JobTask] { mode == .strict ? [] : group.tasks(before: task) }
  private var concurrentTasks: [JobTask] { mode == .strict ? [] : group.tasks(beside: task) }

  /// For an artifact or an image, which an earlier task may publish.
  package var ofDownloads: Deferral.Cause? { earlierTasks.first.map { .otherTask($0.name) } }

  /// For a variable, a key or a secret. The task waits for these, so one that starts beside it with credentials can write
  /// them too.
  package var ofValues: Deferral.Cause? {
    if mode == .lenient { return .lenient }

    let writers: [JobTask] = concurrentTasks.filter { $0.vault != nil || $0.allIdentities.contains(where: \.isExposed) }
    return (earlierTasks + writers).first.map { .otherTask($0.name) }
  }

  package func of(_ place: TaskPlace) -> Deferral.Cause? {
    if laterArtifacts.contains(where: { destination(of: $0)?.overlaps(place) == true }) { return .laterArtifact }

    let isShared: Bool = place.isWithin(.shared)
    if isShared, let writer = group.tasks.first(where: { $0.name != task.name && declares(place, $0) }) {
      return .otherTask(writer.name)
    }

    let isData: Bool = place.isWithin(.local) || place.isWithin(.sharedData)
    if isData, mode != .strict, group.ephemeralDisk?.keepsData == true { return .keptDisk }

    if isShared { return (earlierTasks + concurrentTasks).first.map { .otherTask($0.name) } }
    return place.isWithin(.local) || place.isWithin(.secrets) ? ofDownloads : ofHostFiles
  }

  /// For what a driver has not found.
  package func of(_ missing: MissingInput) -> Deferral.Cause? {
    if missing.isInVolume { return .volume }

    for path in missing.hostPaths {
      if let place = TaskPlace(onHost: path, directories) {
        if let cause = of(place) { return cause }
      } else if path.pathSegments.starts(with: directories.allocation.pathSegments) {
        return .otherDirectory
      } else if let cause = missing.isInMount ? ofDownloads : ofHostFiles {
        return cause
      }
    }
    return nil
  }

  /// Whether one of these variables has its value only when the allocation's network exists.
  package func awaitsAddress(_ variables: some Sequence<String>) -> Bool {
    guard group.networks.first?.hasOwnNamespace == true else { return false }

    // The task's own variables pass an address on.
    let passedOn: [String] = variables.flatMap { Interpolation.names(in: task.env[$0] ?? "") }
    return (Array(variables) + passedOn).contains { name in Self.addressVariables.contains(where: name.hasPrefix) }
  }

  package func destination(of artifact: TaskArtifact) -> TaskPlace? { place(artifact.relativeDest ?? "local/") }

  private var ofHostFiles: Deferral.Cause? {
    earlierTasks.first { !Self.isolatingDrivers.contains($0.driver) }.map { .otherTask($0.name) }
  }

  /// Whether a template or an artifact of another task goes to a place in the shared directory.
  private func declares(_ shared: TaskPlace, _ other: JobTask) -> Bool {
    let places: [TaskPlace?] = other.templates.map { place($0.destPath ?? "") } + other.artifacts.map(destination)
    return places.contains { $0?.isWithin(.shared) == true && $0?.overlaps(shared) == true }
  }

  private func place(_ path: String) -> TaskPlace? { interpolation.path(path).flatMap { TaskPlace($0, directories) } }
}

extension AllocationPlan {
  package var preparationMode: PreparationMode { job.preparationMode(of: group) }

  /// How long a standby may take to get ready.
  package var preparationDeadline: Nanoseconds {
    let update: Nanoseconds = (group.update ?? job.update)?.healthyDeadline ?? .minutes(5)
    return allocation.deploymentID.isNone ? (group.migrate ?? job.migrate)?.healthyDeadline ?? update : update
  }
}

import Codec
public import Model
import State

/// Which changes of a job an allocation can take over while it runs, and which need a new one.
///
/// | block, attribute | effect |
/// |---|---|
/// | group: a task added, removed or renamed | new allocation |
/// | group `ephemeral_disk` (but `required`), `network`, `volume` (but `interchangeable`), `consul` | new allocation |
/// | job, group, task `affinity`; job, group `spread` | in place (only later placements follow the new preference) |
/// | job, group, task `meta` | new allocation (tasks see it in their environment) |
/// | task `driver`, `user`, `config`, `env`, `kind`, `lifecycle`, `dispatch_payload` | new allocation |
/// | task `artifact`, `template`, `vault`, `consul`, `secret`, `identity`, `csi_plugin`, `volume_mount` | new allocation |
/// | task `logs` | in place, effective at the task's next start; a change of `disabled` needs a new allocation |
/// | task `resources`: cpu, memory, memory_max | new allocation; with `resize = "in_place"` in place where it fits |
/// | task `resources`: cores, devices, numa, networks, secrets | new allocation |
/// | group, task `service` with `connect` | new allocation (a sidecar belongs to it) |
/// | group `count` | as many more or fewer |
/// | `constraint` | in place where the node still meets it, else a new allocation |
/// | everything else: `service` without `connect`, `restart`, `reschedule`, `migrate`, `update`, `disconnect`, `scaling`, `kill_timeout`, `kill_signal`, `shutdown_delay`, `max_run_duration`, `leader`, `action`, `schedule`, `priority`, `ui`, `datacenters`, `node_pool` | in place where the node is still eligible |
public enum UpdateEffect {
  /// Whether a revert or a refresh asks for another digest than an allocation runs, or may run.
  static func runsOtherImage(_ allocation: StoredAllocation, than group: TaskGroup) -> Bool {
    if group.pinnedImages.isEmpty { return false }
    let images: [String: String] = allocation.condition.images
    if images.isEmpty { return allocation.group?.pinnedImages != group.pinnedImages }
    return images.contains { image, digest in group.pinnedImages[image].map { $0 != digest } ?? false }
  }

  /// Whether an allocation must be replaced to run `group` of the job's `new` version.
  static func needsReplacement(_ allocation: StoredAllocation, toRun group: TaskGroup, of new: Job) -> Bool {
    guard let oldGroup = allocation.group else { return true }
    return needsReplacement(oldGroup, of: allocation.job.value, toRun: group, of: new)
  }

  /// Whether the allocation needs a replacement only because of sizes that its tasks may change in place.
  static func onlyResizes(_ allocation: StoredAllocation, toRun group: TaskGroup, of new: Job) -> Bool {
    guard var resized = allocation.group, needsReplacement(allocation, toRun: group, of: new) else { return false }

    for (index, task) in resized.tasks.enumerated() {
      guard let wanted = group.tasks.first(where: { $0.name == task.name })?.resources, wanted.resizesInPlace else {
        continue
      }
      resized.tasks[index].resources?.cpu = wanted.cpu
      resized.tasks[index].resources?.memoryMB = wanted.memoryMB
      resized.tasks[index].resources?.memoryMaxMB = wanted.memoryMaxMB
    }
    return !needsReplacement(resized, of: allocation.job.value, toRun: group, of: new)
  }

  /// The same for the group of that name in two versions of a job. True if either lacks it.
  public static func needsReplacement(group name: String, old: Job, new: Job) -> Bool {
    guard let oldGroup = old.group(named: name), let newGroup = new.group(named: name) else { return true }
    return needsReplacement(oldGroup, of: old, toRun: newGroup, of: new)
  }

  static func needsReplacement(_ oldGroup: TaskGroup, of old: Job, toRun newGroup: TaskGroup, of new: Job)
    -> Bool
  {
    // The first edition does what the opt-outs ask for, and does not store them.
    let oldGroup = old.edition == new.edition ? oldGroup : oldGroup.withoutOptOuts
    let newGroup = old.edition == new.edition ? newGroup : newGroup.withoutOptOuts
    if old.meta != new.meta { return true }
    if groupDiffers(oldGroup, newGroup) { return true }
    guard oldGroup.tasks.count == newGroup.tasks.count else { return true }
    return newGroup.tasks.contains { task in
      guard let oldTask = oldGroup.tasks.first(where: { $0.name == task.name }) else { return true }
      return taskDiffers(oldTask, task)
    }
  }

  private static func groupDiffers(_ old: TaskGroup, _ new: TaskGroup) -> Bool {
    old.meta != new.meta || diskDiffers(old.ephemeralDisk, new.ephemeralDisk) || old.networks != new.networks
      || old.volumes != new.volumes && old.withoutOptOuts.volumes != new.withoutOptOuts.volumes
      || old.consul != new.consul || connected(old.services) != connected(new.services)
  }

  private static func diskDiffers(_ old: EphemeralDisk?, _ new: EphemeralDisk?) -> Bool {
    old?.sticky != new?.sticky || old?.migrate != new?.migrate || old?.sizeMB != new?.sizeMB
  }

  private static func taskDiffers(_ old: JobTask, _ new: JobTask) -> Bool {
    old.driver != new.driver || old.user != new.user || configDiffers(old.config, new.config) || old.env != new.env
      || old.kind != new.kind || old.lifecycle != new.lifecycle || old.dispatchPayload != new.dispatchPayload
      || old.meta != new.meta || old.artifacts != new.artifacts
      || old.templates != new.templates || old.vault != new.vault || old.consul != new.consul
      || old.secrets != new.secrets || old.identity != new.identity || old.identities ?? [] != new.identities ?? []
      || old.csiPluginConfig != new.csiPluginConfig || old.volumeMounts != new.volumeMounts
      || discardsLogs(old) != discardsLogs(new)
      || resourcesDiffer(old.resources ?? Resources(), new.resources ?? Resources())
      || connected(old.services) != connected(new.services)
  }

  /// A map and a list of that one map mean the same to a driver; which of them a job holds depends on the tool that wrote it.
  private static func configDiffers(_ old: JSONObject, _ new: JSONObject) -> Bool {
    func normalized(_ value: JSONValue) -> JSONValue {
      switch value {
      case .array(let elements) where elements.count == 1 && elements[0].objectValue != nil:
        return normalized(elements[0])
      case .array(let elements): return .array(elements.map(normalized))
      case .object(let object):
        var result = JSONObject()
        for (key, member) in object.members.sorted(by: { $0.0 < $1.0 }) { result[key] = normalized(member) }
        return .object(result)
      default: return value
      }
    }
    return old != new && normalized(.object(old)) != normalized(.object(new))
  }

  private static func discardsLogs(_ task: JobTask) -> Bool {
    task.logConfig?.disabled ?? (task.logConfig?.enabled == false)
  }

  private static func resourcesDiffer(_ old: Resources, _ new: Resources) -> Bool {
    old.cpu != new.cpu || old.cores != new.cores || old.memoryMB != new.memoryMB || old.memoryMaxMB != new.memoryMaxMB
      || old.devices != new.devices || old.numa != new.numa || old.networks != new.networks
      || old.secretsMB != new.secretsMB
  }

  private static func connected(_ services: [Service]) -> [Service] { services.filter { $0.connect != nil } }
}

internal import Codec
internal import Isolation
internal import Linux
public import Model

/// Finds, when a job is registered, what no node could run of its tasks.
///
/// It takes each task of a built-in driver through the node's own steps, from the `config` block to the sandbox's plan, on a
/// node that allows everything. Values that only a node can interpolate are left out. Pure.
public enum DriverAdmission {
  /// One sentence for each task that would fail, and for each thing that will not work as under Docker.
  public static func findings(in job: Job) -> (problems: [String], warnings: [String]) {
    var found = (problems: ProblemList(), warnings: ProblemList())
    for group in job.taskGroups {
      for task in group.tasks {
        var path: String { "job \"\(job.id)\" > group \"\(group.name)\" > task \"\(task.name)\"" }
        do throws(DriverError) {
          if ContainerOptions.drivers.contains(task.driver) {
            found.warnings += try ContainerAdmission.rehearse(task, in: group).lazy.map { [path] in "\(path): \($0)" }
          } else {
            try ProgramAdmission.rehearse(task, in: group)
          }
        } catch {
          found.problems.append("\(path): \(error.message.split(separator: " (keys: ").first ?? "")")
        }
      }
    }
    return (found.problems.all, found.warnings.all)
  }

  /// The request that a node would make for the task, without a network of its own.
  ///
  /// - Parameter folder: what relative destinations of volumes are below.
  static func start(of task: JobTask, folder: String = "") -> TaskStart {
    var start: TaskStart = TaskStart(
      allocationID: .none, taskName: task.name, attempt: 1, config: JSONObject(), environment: [], user: "",
      resources: TaskLimits(cpuMHz: 1000, memoryBytes: 1 << 30),
      directories: TaskDirectories(allocation: "/data/alloc/id", task: "task"),
      logs: LogRotation(directory: "", maxFiles: 1, maxFileBytes: 1))
    start.resources.coreMHz = 1000
    start.volumes = task.volumeMounts.compactMap { mount in
      guard let destination = mount.destination, !destination.isEmpty, !destination.isInterpolated else { return nil }
      let path: String = destination.pathSegments.filter { $0 != "." }.joined(separator: "/")
      let target: String = (destination.isAbsolutePath || path.isEmpty ? "" : folder) + "/" + path
      let isShared: Bool = mount.isBidirectional || mount.propagationMode == "host-to-task"
      return TaskVolume(source: "/volume", target: target, isReadOnly: false, propagation: isShared ? .slave : .private)
    }
    return start
  }

  /// Refuses a user or group that is a number but no id.
  static func check(account name: some StringProtocol, of option: String) throws(DriverError) {
    let digits = name.utf8.dropFirst(name.first == "-" ? 1 : 0)
    guard !digits.isEmpty, digits.allSatisfy({ (48...57).contains($0) }), UInt32(name) ?? .max == .max else { return }
    throw DriverError(.configuration, "\(option): \(name) is no id: ids are from 0 to 4294967294")
  }

  /// What the supervisor checks of a sandbox on every host.
  static func check(_ sandbox: Sandbox) throws(DriverError) {
    do throws(SandboxError) {
      _ = try Plan(sandbox)
      try sandbox.limits.checkValues()
      try sandbox.cgroupOverride?.checkNames()
    } catch {
      throw DriverError(.configuration, "\(error)")
    }
  }
}

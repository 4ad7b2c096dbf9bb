internal import Model

/// The parts of a job that this version keeps but does not act on. A job that depends on one is refused by name, never
/// accepted with that part ignored.
struct UnsupportedFeatures {
  private var found = ProblemList()

  /// One sentence for each block of `job` that this version does not run.
  static func sentences(for job: Job) -> [String] {
    var check = UnsupportedFeatures()
    check.job(job)
    return check.found.all
  }

  private mutating func job(_ job: Job) {
    let path = "job \"\(job.id)\""
    for group in job.taskGroups { self.group(group, path) }
  }

  private mutating func group(_ group: TaskGroup, _ path: String) {
    let path = path + " > group \"\(group.name)\""
    services(group.services, path)
    for task in group.tasks { self.task(task, path) }
  }

  private mutating func services(_ services: [Service], _ path: String) {
    for service in services {
      let path = "\(path) > service \"\(service.name)\""
      for option in service.connect.map({ UnsupportedMesh($0).options }) ?? [] {
        found.append("\(path) > connect: this version does not run \(option): remove it")
      }
      if service.isConsul, !service.kind.isEmpty {
        found.append("\(path): this version does not run kind: remove it, and describe a gateway in a connect block")
      }
    }
  }

  private mutating func task(_ task: JobTask, _ path: String) {
    let path = path + " > task \"\(task.name)\""
    services(task.services, path)
    found += ContainerOptions.refusals(of: task.config, driver: task.driver).lazy.map { "\(path) > config: \($0)" }
    for mount in task.volumeMounts where mount.seLinuxLabel?.isEmpty == false {
      found.append("\(path) > volume_mount: this version does not run selinux_label: remove it")
    }
    for template in task.templates {
      for name in TemplateFunctions.refused(in: template) {
        found.append("\(path) > template: this version does not run \(name): remove its call")
      }
    }
  }
}

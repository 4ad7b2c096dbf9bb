internal import Codec
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Model
internal import Workload

/// The last step of a preparation: the driver looks for the task's program, user, devices and mount sources.
extension AllocationRunner {
  func checkStart(of task: HookTask) async throws(HookFailure) -> [Deferral] {
    let results: TaskResults = results(of: task.name)
    let environment: TaskEnvironment = environment(of: task, templates: true)
    if results.lacksVariables, task.spec.namesOwnVariablesInStart {
      return [Deferral("the check of the program, the user and the mounts", because: .laterVariables)]
    }

    var request: TaskStart = startRequest(of: task.spec, environment, attempt: 1)
    request.isStrict = plan.namespace.isStrict
    let expected: ExpectedFiles = expectedFiles(of: task, results, environment.interpolation)
    let missing: [MissingInput]
    do throws(DriverError) { missing = try await task.driver.checkStart(request, expecting: expected) } catch {
      throw HookFailure(event: .driverFailure(error.message, at: Moment.now.wall), isTemporary: error.isRecoverable)
    }

    var deferrals: [Deferral] = []
    for input in missing {
      guard let cause = supplier(of: input, for: task) else {
        throw HookFailure(event: .driverFailure(input.problem, at: Moment.now.wall), isTemporary: false)
      }
      deferrals.append(Deferral(input.problem, because: cause))
    }
    return deferrals
  }

  private func supplier(of input: MissingInput, for task: HookTask) -> Deferral.Cause? {
    if let cause = suppliers(of: task).of(input) { return cause }
    guard input.isOfProgram else { return nil }

    // A device brings its tools, and a template with `env = true` may change PATH.
    if !plan.devices(of: task.name).isEmpty || !task.spec.kind.isEmpty { return .deviceOrMesh }
    return results(of: task.name).lacksVariables && input.dependsOnPath ? .laterVariables : nil
  }

  private func expectedFiles(of task: HookTask, _ results: TaskResults, _ interpolation: Interpolation) -> ExpectedFiles
  {
    let directories: TaskDirectories = directories(of: task.name)
    var expected: ExpectedFiles = .init()
    for (place, text) in results.laterFiles {
      expected.files.updateValue(text, forKey: place.hostPath(in: directories))
    }

    // Without a root of its own, a task's relative destinations are in its directory.
    expected.volumes = task.spec.volumeMounts.map { mount in
      let destination: String = interpolation(mount.destination ?? "")
      return destination.isAbsolutePath || task.isIsolated ? destination : "\(directories.task)/\(destination)"
    }
    return expected
  }
}

extension JobTask {
  /// Whether what the driver checks depends on a variable that a template or a secret may set.
  fileprivate var namesOwnVariablesInStart: Bool {
    var checked: JSONObject = config
    for key in ["args", "jvm_options", "labels", "logging"] { checked[key] = nil }

    let givenByNode: [String] = ["NOMAD_", "attr.", "meta.", "node."]
    return Interpolation.names(in: JSON.text(JSONValue.object(checked)) + user).contains { name in
      !givenByNode.contains(where: name.hasPrefix)
    }
  }
}

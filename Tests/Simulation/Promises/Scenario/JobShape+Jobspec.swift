extension JobShape {
  /// A job carries its revision in a constraint that every node meets, because that is updated in place.
  package static let revisionAttribute: String = "${node.unique.name}"

  /// The job as a user would write it.
  /// - Parameters:
  ///   - program: behaves as its environment says. Its one argument is the task's name.
  ///   - optsOut: asks real servers for what the first edition of jobs, which the simulator runs, does with disks and volumes.
  package func jobspec(program: String, optsOut: Bool = false) -> String {
    let blocks: [String] = zip(GroupShape.names, groups).map { name, group in
      let parts: [[String]] = [
        placement(of: group, optsOut), volume(of: group, optsOut), recovery, rollout, network(of: group),
        tasks(of: group, program),
      ]
      let role: [String] = hasLeader && name == GroupShape.names[0] ? ["leader = true"] : []
      return block("group \"\(name)\"", role + parts.flatMap(\.self))
    }
    return block("job \"\(id)\"", jobSettings + blocks) + "\n"
  }

  private var jobSettings: [String] {
    var lines: [String] = ["type = \"\(kind)\"", "priority = \(priority)"]
    lines.append(constraint(Self.revisionAttribute, "!=", String(revision)))
    if isDistinctAcrossGroups { lines += distinction }
    if namespace != "default" { lines.append("namespace = \"\(namespace)\"") }
    if pool != .default { lines.append("node_pool = \"\(pool)\"") }
    if isGang { lines.append("gang = true") }
    if !prerequisite.isEmpty { lines.append(block("dependency", [block("job", ["name = \"\(prerequisite)\""])])) }

    switch launch {
    case .once: break
    case .periodic:
      lines.append(
        block("periodic", ["crons = [\"*/\(Self.period / 1_000) * * * * * *\"]", "prohibit_overlap = true"]))
    case .dispatch: lines.append(block("parameterized", maxRunning > 0 ? ["max_running = \(maxRunning)"] : []))
    }
    return lines
  }

  private var distinction: [String] {
    switch distinct {
    case .anywhere: []
    case .hosts: [block("constraint", ["distinct_hosts = true"])]
    case .racks: [constraint("${meta.rack}", "distinct_property", "1")]
    }
  }

  private func volume(of group: GroupShape, _ optsOut: Bool) -> [String] {
    let source: String = group.volume == .movable ? GroupShape.movableVolumeName : GroupShape.volumeName
    var lines: [String] = ["type = \"host\"", "source = \"\(source)\""]
    switch group.volume {
    case .unused: return []
    case .reader: lines.append("read_only = true")
    case .writer, .movable:
      if sharesVolumeWithCanary(group) { lines.append("access_mode = \"single-node-multi-writer\"") }
    case .singleWriter: lines.append("access_mode = \"single-node-single-writer\"")
    }
    if optsOut { lines.append("interchangeable = true") }
    return [block("volume \"data\"", lines)]
  }

  private func placement(of group: GroupShape, _ optsOut: Bool) -> [String] {
    var lines: [String] = ["count = \(group.count)"]
    if !avoidedRack.isEmpty { lines.append(constraint("${meta.rack}", "!=", avoidedRack)) }
    if group.isInfeasible { lines.append(constraint("${meta.rack}", "=", "nowhere")) }
    if !isDistinctAcrossGroups { lines += distinction }
    if timeLimit > 0 { lines.append("max_run_duration = \"\(timeLimit)ms\"") }
    if spreads { lines.append(block("spread", ["attribute = \"${node.unique.name}\"", "weight = 100"])) }

    var storage: [String] = [
      "size = \(group.disk)", "sticky = \(disk != .ephemeral)", "migrate = \(disk == .migrating)",
    ]
    if requiresDisk || optsOut && disk != .ephemeral { storage.append("required = \(requiresDisk)") }
    lines.append(block("ephemeral_disk", storage))
    return lines
  }

  private var recovery: [String] {
    let restart: [String] = ["attempts = \(restarts)", "delay = \"2s\"", "interval = \"10m\"", "mode = \"fail\""]
    var lines: [String] = [block("restart", restart)]
    if checkpoints {
      let limits: [String] = ["notice = \"\(Self.checkpointNotice)ms\"", "attempts = \(Self.checkpointAttempts)"]
      lines.append(block("checkpoint", ["signal = \"SIGTERM\""] + limits))
    }

    if !isOnEveryNode {
      let delay: [String] = rescheduleDelay.map { ["delay = \"\($0)ms\"", "delay_function = \"constant\""] } ?? []
      lines.append(block("reschedule", ["attempts = 0", "unlimited = \(reschedule != .never)"] + delay))
    }

    let patience: [String] = ["lost_after = \"1h\"", "reconcile = \"\(reconcile)\""]
    switch disconnect {
    case .lose: break
    case .replace: lines.append(block("disconnect", patience))
    case .wait: lines.append(block("disconnect", patience + ["replace = false"]))
    case .stopOnClient: lines.append(block("disconnect", ["stop_on_client_after = \"\(Self.stopOnClientAfter)ms\""]))
    }
    return lines
  }

  package static let stopOnClientAfter: Milliseconds = 5_000

  private var rollout: [String] {
    if isBatch { return [] }
    let pace: [String] = [
      "max_parallel = \(maxParallel)", "min_healthy_time = \"\(Self.minHealthyTime)ms\"",
      "healthy_deadline = \"\(Self.healthyDeadline)ms\"",
    ]

    var update: [String] =
      pace + [
        "progress_deadline = \"\(Self.progressDeadline / 1_000)s\"", "stagger = \"1s\"", "auto_revert = \(autoReverts)",
      ]
    if hasLifecycle { update.append("prepare = \"strict\"") }
    if hasCanary { update += ["canary = 1", "auto_promote = \(autoPromotes)"] }
    return [block("update", update)]
      + (kind == .service ? [block("migrate", pace + (overlaps ? ["overlap = true"] : []))] : [])
  }

  private func network(of group: GroupShape) -> [String] {
    if isBatch { return [] }
    let port: String = block("port \"http\"", group.staticPort > 0 ? ["static = \(group.staticPort)"] : [])
    let check: String = block("check", ["type = \"http\"", "path = \"/\"", "interval = \"1s\"", "timeout = \"1s\""])
    return [block("network", [port]), block("service", ["provider = \"nomad\"", "port = \"http\"", check])]
  }

  private func tasks(of group: GroupShape, _ program: String) -> [String] {
    let behaviour: [String] = [
      "KIND = \"\(kind)\"", "RELEASE = \"\(group.release)\"", "FLAW = \"\(group.flaw)\"",
      "WORK_TIME = \"\(group.workTime)\"", "STOP_TIME = \"\(group.stopTime)\"", "VOLUME = \"\(group.volume)\"",
    ]
    var main: [String] = [block("env", behaviour)]
    if group.volume != .unused {
      main.append(block("volume_mount", ["volume = \"data\"", "destination = \"volume\""]))
    }
    if group.flaw == .missingArtifact { main.append(block("artifact", ["source = \"http://127.0.0.1:1/missing\""])) }
    if hasTemplate {
      let data: String = "data = \"VALUE={{ with nomadVar `nomad/jobs` }}{{ .value }}{{ end }}\""
      main.append(block("template", [data, "destination = \"local/env\"", "env = true", "splay = \"100ms\""]))
    }

    var helper: GroupShape = .init()
    helper.cpu = Self.sidecarCPU

    var all: [String] = [task("main", group.flaw == .missingProgram ? "/missing" : program, needs: group, main)]
    for (name, hook) in [("prestart", "prestart"), ("sidecar", "prestart"), ("poststop", "poststop")] where hasLifecycle
    {
      let lifecycle: String = block("lifecycle", ["hook = \"\(hook)\"", "sidecar = \(name == "sidecar")"])
      all.append(task(name, program, needs: helper, [lifecycle]))
    }
    return all
  }

  private func task(_ name: String, _ program: String, needs: GroupShape, _ more: [String]) -> String {
    let driver: String = needs.isContainer ? "docker" : "raw_exec"
    let image: [String] = needs.isContainer ? ["image = \"\(GroupShape.image)\""] : []
    let config: String = block("config", image + ["command = \"\(program)\"", "args = [\"\(name)\"]"])

    let devices: [String] = needs.gpus > 0 ? [block("device \"gpu\"", ["count = \(needs.gpus)"])] : []
    let resize: [String] = resizesInPlace ? ["resize = \"in_place\""] : []
    let resources: String = block("resources", ["cpu = \(needs.cpu)", "memory = \(needs.memory)"] + devices + resize)
    let logs: String = block("logs", ["max_files = 1", "max_file_size = 1"])
    return block("task \"\(name)\"", ["driver = \"\(driver)\"", config, resources, logs] + more)
  }

  private func constraint(_ attribute: String, _ comparison: String, _ value: String) -> String {
    block("constraint", ["attribute = \"\(attribute)\"", "operator = \"\(comparison)\"", "value = \"\(value)\""])
  }

  private func block(_ header: String, _ lines: [String]) -> String {
    ([header + " {"] + lines + ["}"]).joined(separator: "\n")
  }
}

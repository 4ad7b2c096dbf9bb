internal import Codec
internal import Model

/// The batch job that the flags and arguments of `task run` describe, as the API takes it.
func commandJobDefinition(id: String, hasTerminal: Bool, _ invocation: Invocation) throws(UsageError) -> JSONValue {
  let parsed: ParsedArguments = invocation.parsed
  var variables: [String: String] = try keyValues(parsed.all("env"), flag: "env")
  if hasTerminal, variables["TERM"] == nil { variables["TERM"] = invocation.environment["TERM"] ?? "xterm" }
  var environment: JSONObject = JSONObject()
  for (name, value) in variables { environment[name] = literal(value) }
  let words: [JSONValue] = invocation.arguments.map(literal)
  let limits: JSONValue = try resources(parsed)
  // A token that may not read the namespace finds out when the job is refused.
  let namespace: Namespace? = try? invocation.client.optional(
    "/v1/namespace/\((invocation.client.settings.namespace ?? "default").pathEncoded)")
  let isSandboxed = namespace?.isSandboxed == true
  if isSandboxed, hasTerminal || parsed.value("image") == nil {
    throw UsageError("a sandboxed namespace runs only containers without a terminal: use -image, and not -t")
  }

  var task: JSONObject = ["Name": "command", "KillSignal": "SIGINT"]
  if let image = parsed.value("image") {
    task["Driver"] = "docker"
    var config: JSONObject = ["image": .string(image), "args": .array(words), "shm_size": sharedMemory(limits)]
    if isSandboxed {
      config["runtime"] = .string(ContainerOptions.gVisorRuntime)
    } else {
      // A command that is PID 1 would ignore the signals that it has no handler for.
      config["init"] = true
    }
    task["Config"] = .object(config)
  } else {
    guard let program = words.first else { throw UsageError("task run needs a command, such as: task run -- uname -a") }
    task["Driver"] = "exec"
    task["Config"] = ["command": program, "args": .array(Array(words.dropFirst()))]
  }
  task["Env"] = .object(environment)
  task["Meta"] = [JobTask.attachKey: "true", "serai_dollar": "$"]
  task["Resources"] = limits
  task["LogConfig"] = ["Disabled": true]
  var group: JSONObject = ["Name": .string(CommandJob.attachedGroup), "Tasks": .array([.object(task)])]
  group["RestartPolicy"] = ["Attempts": 0, "Mode": "fail"]
  group["ReschedulePolicy"] = ["Attempts": 0, "Unlimited": false]
  if let namespace, !namespace.allowsHostNetwork || namespace.egressMode == .audit {
    group["Networks"] = [["Mode": "bridge"]]
  }
  var job: JSONObject = ["ID": .string(id), "Type": "batch", "TaskGroups": .array([.object(group)])]
  if let pool = parsed.value("node-pool") { job["NodePool"] = .string(pool) }
  if let gang = try CommandGang(parsed, in: namespace) { gang.expand(&job, group: group, task: task) }
  return .object(job)
}

/// What interpolation turns into `text`. It has no escape, but it does not look into the values that it puts in.
private func literal(_ text: String) -> JSONValue {
  let bytes: [UInt8] = Array(text.utf8).replacing(Array("${".utf8), with: Array("${NOMAD_META_serai_dollar}{".utf8))
  return .string(String(decoding: bytes, as: UTF8.self))
}

/// The size of a container's /dev/shm in bytes: the memory limit, as under `exec`. Docker's 64 MiB are too few for data
/// loaders and NCCL, and the caller has no job file in which to ask for more.
private func sharedMemory(_ resources: JSONValue) -> JSONValue {
  let sizesMiB: ClosedRange<Int> = 64...Int(Int32.max)
  let memoryMiB: Int = resources["MemoryMB"]?.integer(clampedTo: sizesMiB) ?? JobLimits.defaultMemoryMB
  return .int(Int64(memoryMiB) << 20)
}

private func resources(_ parsed: ParsedArguments) throws(UsageError) -> JSONValue {
  var resources: JSONObject = JSONObject()
  if let cpu = try parsed.unsigned("cpu") { resources["CPU"] = .int(Int64(clamping: cpu)) }
  if let text = parsed.value("memory") {
    let digits: Substring = text.prefix(while: \.isNumber)
    let units: [String: Int64] = ["": 1, "m": 1, "mb": 1, "mib": 1, "g": 1024, "gb": 1024, "gib": 1024]
    guard let count = Int32(digits), count > 0, let unit = units[text.dropFirst(digits.count).lowercased()] else {
      throw UsageError("flag -memory needs a size such as 512, 512M or 4G, not \"\(text)\"")
    }
    resources["MemoryMB"] = .int(Int64(count) * unit)
  }
  if let count = try parsed.unsigned("gpus"), count > 0 {
    resources["Devices"] = [["Name": "gpu", "Count": .int(Int64(clamping: count))]]
  }
  return .object(resources)
}

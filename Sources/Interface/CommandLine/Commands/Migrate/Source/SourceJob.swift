internal import Codec
internal import Model

/// A job as the old cluster's API returns it, and which of its versions is copied.
struct SourceJob {
  let namespace: String
  let id: String
  let current: JSONValue
  /// The versions that Nomad still has.
  let versions: [JSONValue]
  /// The version to copy.
  private(set) var chosen: JSONValue
  /// What keeps the current version from being the stable one, such as "has an unpromoted canary".
  private(set) var rollout: String?
  var submission: JobSubmission?
  /// Its dispatches and periodic launches that have not ended.
  var launches: [JSONValue] = []

  init(namespace: String, id: String, current: JSONValue, versions: [JSONValue]) {
    (self.namespace, self.id, self.current, self.versions, chosen) = (namespace, id, current, versions, current)
  }

  var version: UInt64 { chosen.number("Version") }
  var isCurrent: Bool { version == current.number("Version") }
  var runsInNomad: Bool { current["Stop"] != true && current["Status"] != "dead" }
  var isPlugin: Bool {
    chosen.list("TaskGroups").flatMap { $0.list("Tasks") }.contains { $0["CSIPluginConfig"]?.objectValue != nil }
  }

  /// A version to register, stopped or finished if the job is so now.
  func json(of version: JSONValue) -> [UInt8] {
    var job: JSONObject = version.objectValue ?? JSONObject()
    if version["Stop"] == true { job["TaskGroups"] = .array(groupsBeforeStop(version)) }
    (job["Stop"], job["Status"]) = (current["Stop"], current["Status"])
    return JSON.encode(job)
  }

  /// Nomad turns a job's scaling policies off when it stops it, and on again when it starts it. Here they stay as they are.
  private func groupsBeforeStop(_ stopped: JSONValue) -> [JSONValue] {
    let before: JSONValue? = versions.filter { $0["Stop"] != true && $0.number("Version") < stopped.number("Version") }
      .max { $0.number("Version") < $1.number("Version") }
    return stopped.list("TaskGroups").map { given in
      guard var group = given.objectValue, var scaling = given["Scaling"]?.objectValue,
        let enabled = before?.list("TaskGroups").first(where: { $0["Name"] == given["Name"] })?["Scaling"]?["Enabled"]
      else { return given }
      scaling["Enabled"] = enabled
      group["Scaling"] = .object(scaling)
      return .object(group)
    }
  }

  /// The tagged versions. `isChosen` also holds for one from which the chosen one differs only by a stop or a count.
  var tags: [(name: String, description: String, version: UInt64, isChosen: Bool)] {
    versions.compactMap { job in
      guard let tag = job["VersionTag"], !tag.text("Name").isEmpty else { return nil }
      return (tag.text("Name"), tag.text("Description"), job.number("Version"), Self.spec(job) == Self.spec(chosen))
    }
  }

  mutating func choose(_ version: UInt64) throws(CommandFailure) {
    guard let job = ([current] + versions).first(where: { $0.number("Version") == version }) else {
      throw CommandFailure("it has no version \(version) of job \"\(id)\"")
    }
    chosen = job
  }

  /// Goes back to the latest stable version if the current one has not been rolled out.
  mutating func chooseStableVersion(deployments: [JSONValue], allocations: [JSONValue]) {
    let stable: JSONValue? = versions.filter { $0["Stable"] == true }.max {
      $0.number("Version") < $1.number("Version")
    }
    // A revert, a stop or a new count has nothing to prove.
    guard stable.map(Self.spec) != Self.spec(current) else { return }
    // A stop makes a version of its own, which inherits the fate of the one before.
    let alike: Set<UInt64> = Set(
      ([current] + versions).filter { Self.spec($0) == Self.spec(current) }.map { $0.number("Version") })
    let latest: JSONValue? = deployments.filter { $0["JobCreateIndex"] == current["CreateIndex"] }.max {
      $0.number("CreateIndex") < $1.number("CreateIndex")
    }
    let running: [UInt64] = allocations.filter { $0["DesiredStatus"] == "run" && $0["ClientStatus"] == "running" }.map {
      $0.number("JobVersion")
    }
    if let latest, alike.contains(latest.number("JobVersion")) {
      guard latest["Status"] != "successful" else { return }
      rollout = Self.state(of: latest)
    } else if let stable, alike.isDisjoint(with: running),
      running.contains(stable.number("Version")) || getsDeployments
    {
      // The deployment has not begun, or Nomad has collected it, an hour after it failed or was cancelled.
      rollout = "has never been stable and runs nowhere"
    }
    if rollout != nil, let stable { chosen = stable }
  }

  /// Whether rolling the current version out would have made it stable.
  private var getsDeployments: Bool {
    current.list("TaskGroups").contains { $0.number("Count") > 0 && $0["Update"]?.number("MaxParallel") ?? 0 > 0 }
  }

  private static func state(of deployment: JSONValue) -> String {
    let hasCanaries: Bool = (deployment["TaskGroups"]?.objectValue?.members ?? []).contains {
      $0.value.number("DesiredCanaries") > 0 && $0.value["Promoted"] != true
    }
    return switch deployment.text("Status") {
    case "running" where hasCanaries: "is an unpromoted canary in a running deployment"
    case let status: "has a deployment with the status \(status)"
    }
  }

  /// What a version runs, without its counts and all that the servers keep about it.
  private static func spec(_ job: JSONValue) -> JSONObject {
    var spec: JSONObject = job.objectValue ?? JSONObject()
    let bookkeeping: [String] = [
      "Stop", "Status", "StatusDescription", "Stable", "Version", "VersionTag", "SubmitTime", "ModifyIndex",
      "JobModifyIndex", "NomadTokenID",
    ]
    for key in bookkeeping { spec[key] = nil }
    spec["TaskGroups"] = .array(
      job.list("TaskGroups").map { given in
        var group: JSONObject = given.objectValue ?? JSONObject()
        (group["Count"], group["Scaling"]) = (nil, given["Scaling"]?["Policy"])
        return .object(group)
      })
    return spec
  }
}

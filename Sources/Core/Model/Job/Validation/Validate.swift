import Codec
internal import Cron

// What makes a job unacceptable, as the job specification documents it. Validation looks at the canonical form and at the
// job alone: whether the cluster can run it (drivers, volumes, pools, features) is said elsewhere.
//
// The parts are in ValidateGroup.swift, ValidateTask.swift, ValidateService.swift and ValidatePlacement.swift.

/// One thing that is wrong with a job: the block it is in and what to change.
public struct ValidationError: Error, Equatable, Sendable, CustomStringConvertible {
  /// Such as `group "web" > task "nginx" > restart`; `job` for the job's own attributes.
  public var block: String
  /// What is wrong there and what would be right, as one clause without a full stop.
  public var problem: String

  /// An error about `block`, a path such as `group "web" > task "server" > resources`.
  public init(block: String, problem: String) {
    self.block = block
    self.problem = problem
  }

  /// Path and problem on one line, as the command line and the API print it.
  public var description: String { "\(block): \(problem)" }
}

extension Job {
  /// Everything that is wrong with the job, in the order of its blocks; empty when it may be registered. Call it on the
  /// canonical form.
  public func validate() -> [ValidationError] { findings().errors }

  /// What is allowed and yet probably not meant, or has no effect any more.
  public func warnings() -> [ValidationError] { findings().warnings }

  /// The errors and the warnings, from one walk through the job.
  public func findings() -> (errors: [ValidationError], warnings: [ValidationError]) {
    var validator = JobValidator(job: self)
    validator.validateJob()
    let errors: [ValidationError] = validator.errors

    validator.errors = validator.tolerated
    validator.warnOfIneffectiveFields()
    validator.warnOfUnknownVariables()
    return (errors, validator.errors)
  }
}

/// Walks through a job and gathers what is wrong.
struct JobValidator {
  let job: Job
  var errors: [ValidationError] = []
  /// Mistakes that do not keep the job from running; they are reported as warnings.
  var tolerated: [ValidationError] = []
  private var path: [(block: String, name: String?)] = []

  init(job: Job) { self.job = job }

  var type: JobType { job.type ?? .service }

  mutating func fail(_ problem: String) {
    guard errors.count < JobLimits.maximumReportedProblems else { return }

    // The path is repeated in every error, so an overlong name is cut short.
    let blocks: [String] = path.map { block, name in
      name.map { "\(block) \"\(String(Substring($0.unicodeScalars.prefix(256))))\"" } ?? block
    }
    let block: String = path.isEmpty ? "job" : blocks.joined(separator: " > ")
    errors.append(ValidationError(block: block, problem: problem.shortened(toBytes: JobLimits.longestProblem)))
  }

  /// Reports what `checks` finds as warnings instead of errors.
  mutating func tolerate(_ checks: (inout JobValidator) -> Void) {
    let known = errors.count
    checks(&self)
    tolerated += errors[known...].prefix(JobLimits.maximumReportedProblems - tolerated.count)
    errors.removeSubrange(known...)
  }

  mutating func warn(_ problem: String) { tolerate { $0.fail(problem) } }

  /// Nearly every condition holds, and wording a problem costs far more than checking for it.
  mutating func require(_ condition: Bool, _ problem: @autoclosure () -> String) {
    if !condition { fail(problem()) }
  }

  mutating func within(_ block: String, _ name: String? = nil, _ body: (inout JobValidator) -> Void) {
    path.append((block, name))
    body(&self)
    path.removeLast()
  }

  /// One of a few words; an empty one is passed over unless `required`.
  mutating func oneOf(_ attribute: String, _ value: String?, _ allowed: [String], required: Bool = false) {
    let value = value ?? ""
    if value.isEmpty && !required { return }
    var list: String { allowed.map { "\"\($0)\"" }.joined(separator: ", ") }
    if value.isEmpty {
      fail("\(attribute) is missing; set it to one of \(list)")
    } else if !allowed.contains(value) {
      fail("\(attribute) is \"\(value)\"; it must be one of \(list)")
    }
  }

  mutating func notNegative(_ attribute: String, _ value: Nanoseconds?) {
    if let value, value < .zero { fail("\(attribute) is \(value); it must not be negative") }
  }

  mutating func atLeast(_ attribute: String, _ value: Int?, _ minimum: Int) {
    if let value, value < minimum { fail("\(attribute) is \(value); it must be at least \(minimum)") }
  }

  /// Refuses what no node can have.
  mutating func isAmount(_ attribute: String, _ value: Int?) {
    guard let value, value > JobLimits.mostOfAResource else { return }
    fail("\(attribute) is \(value); it must be at most \(JobLimits.mostOfAResource)")
  }

  /// Names that occur more than once.
  func repeated(_ names: [String]) -> [String] {
    var seen: Set<String> = []
    return Set(names.filter { !seen.insert($0).inserted }).sorted()
  }

  mutating func validateJob() {
    require(!job.id.isEmpty, "the job has no id; write it as the label of the job block")
    if job.id.utf8.contains(UInt8(ascii: " ")) { fail("the id \"\(job.id)\" has a space in it; use a hyphen instead") }
    require(!job.id.utf8.contains(0), "the id has a NUL character in it")
    require(!(job.name ?? "").isEmpty, "the job has no name; leave it out to use the id, or give it one")
    require(!(job.name ?? "").utf8.contains(0), "the name has a NUL character in it")
    require(!(job.namespace ?? "").isEmpty, "the namespace is empty; leave it out for \"default\"")
    require(!(job.region ?? "").isEmpty, "the region is empty; leave it out for \"global\"")
    oneOf("type", job.type?.rawValue, ["service", "batch", "system", "sysbatch"], required: true)
    if let priority = job.priority, !JobLimits.priorities.contains(priority) {
      let range = JobLimits.priorities
      fail("priority is \(priority); it must be from \(range.lowerBound) to \(range.upperBound)")
    }
    require(!job.datacenters.contains(""), "a datacenter is the empty string; remove it, or use \"*\" for all")
    require(!job.taskGroups.isEmpty, "the job has no group; add a group block with a task in it")
    if job.taskGroups.count > JobLimits.maximumGroups {
      fail("the job has \(job.taskGroups.count) groups; it may have \(JobLimits.maximumGroups) at most")
    }
    for name in repeated(job.taskGroups.map(\.name)) {
      fail("there are several groups called \"\(name)\"; give each a name of its own")
    }
    validateMeta(job.meta)
    validateConstraints(job.constraints)
    validateAffinities(job.affinities)
    validateSpreads(job.spreads)
    validateLaunch()
    validateBatchOptions()
    validateMultiregion()
    for group in job.taskGroups { within("group", group.name) { $0.validateGroup(group) } }
  }

  private mutating func validateLaunch() {
    let batch = type == .batch || type == .sysbatch
    if let periodic = job.periodic {
      within("periodic") {
        if !batch { $0.fail("a job of type \"\($0.type)\" can't be periodic; use type \"batch\" or \"sysbatch\"") }
        let spec = periodic.spec ?? ""
        let specs = periodic.specs ?? []
        $0.require(
          !spec.isEmpty || !specs.isEmpty || periodic.enabled == false, "there is no cron expression; set cron or crons"
        )
        $0.require(spec.isEmpty || specs.isEmpty, "both cron and crons are set; keep one")
        $0.require(!specs.contains(""), "one of crons is empty; remove it")
        $0.oneOf("spec type", periodic.specType, ["cron"])
        for text in specs + [spec] where !text.isEmpty {
          do throws(CronError) { _ = try CronExpression(text) } catch {
            if periodic.enabled == false { $0.warn("cron \(error)") } else { $0.fail("cron \(error)") }
          }
        }
      }
    }
    if let parameterized = job.parameterizedJob {
      within("parameterized") {
        if !batch { $0.fail("a job of type \"\($0.type)\" can't be dispatched; use type \"batch\" or \"sysbatch\"") }
        $0.oneOf("payload", parameterized.payload, ["optional", "required", "forbidden"])
        for key in Set(parameterized.metaRequired).intersection(parameterized.metaOptional).sorted() {
          $0.fail("\"\(key)\" is in both meta_required and meta_optional; keep one")
        }
      }
    }
  }

  private mutating func validateMultiregion() {
    guard let multiregion = job.multiregion else { return }
    within("multiregion") {
      $0.require(!multiregion.regions.isEmpty, "there is no region; add a region block for each")
      for name in $0.repeated(multiregion.regions.map(\.name)) { $0.fail("region \"\(name)\" is there twice") }
      for region in multiregion.regions {
        $0.within("region", region.name) {
          $0.require(!region.name.isEmpty, "the name is empty; use one that `serai server members` shows")
          $0.atLeast("count", region.count, 0)
        }
      }
      if let strategy = multiregion.strategy {
        if $0.type == .batch || $0.type == .sysbatch,
          (strategy.maxParallel ?? 0) > 0 || !(strategy.onFailure ?? "").isEmpty
        {
          $0.warn(
            "strategy has no effect: a job of type \"\($0.type)\" has no deployments and starts in all regions at once")
        }
        $0.oneOf("on_failure", strategy.onFailure, ["fail_all", "fail_local"])
        $0.atLeast("max_parallel", strategy.maxParallel, 0)
      }
    }
  }

  /// Metadata becomes environment variables (`NOMAD_META_KEY`). A key is cleaned for that; a value cannot hold NUL.
  mutating func validateMeta(_ meta: [String: String]) {
    for key in meta.keys.sorted() {
      if (meta[key] ?? "").utf8.contains(0) {
        within("meta") {
          $0.fail("the value of \"\(key)\" has a NUL character, which no environment variable can hold")
        }
      } else if key.isEmpty || key.utf8.contains(0) {
        within("meta") {
          $0.warn("a key is empty or has a NUL character; tasks see it as \(JobTask.variableName("NOMAD_META_" + key))")
        }
      }
    }
  }
}

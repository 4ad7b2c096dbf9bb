internal import Codec
internal import Explain
public import Model
internal import Scheduler
internal import State

/// What is wrong with a job in any cluster. Servers run these checks, and so does `job validate` where no agent answers.
public enum StandaloneChecks {
  /// What validation says of a job without a cluster.
  /// - Parameter driverFindings: as in `ServerConfiguration`.
  public static func validate(_ given: Job, driverFindings: (Job) -> (problems: [String], warnings: [String]))
    -> (problems: [String], warnings: [String])
  {
    if let problem = given.oversizedPart() { return ([problem], []) }
    var job: Job = given
    job.canonicalize()
    job.addMeshTasks()
    job.fillRegistrationDefaults()
    let found = findings(of: job, given: given, driverFindings: driverFindings)

    // Only a cluster knows whether the volume admits a second writer at all.
    let doubts: [String] = job.canaryWriterProblems(in: State().reader)
    return (found.problems + newVersionProblems(of: job), found.warnings + doubts + job.safeDefaultNotes(after: nil))
  }

  /// What refuses a canonical job unless it repeats a stored version.
  static func newVersionProblems(of job: Job) -> [String] {
    job.ephemeralMountProblems + job.newVersionMistakes + job.canaryDiskProblems + ConstraintCheck.unknownNames(in: job)
  }

  /// - Parameters:
  ///   - job: canonical, with what servers add.
  ///   - given: as it was sent.
  static func findings(of job: Job, given: Job, driverFindings: (Job) -> (problems: [String], warnings: [String]))
    -> (problems: [String], warnings: [String])
  {
    let ofModel = job.findings()
    let ofDrivers = driverFindings(job)

    var errors: [String] = ofModel.errors.map(\.description) + ConstraintCheck.problems(of: job)
    if given.dispatched { errors.append("job: only servers may set Dispatched: remove it") }
    if given.payload != nil { errors.append("job: it has a payload: dispatch it with that payload instead") }
    errors += UnsupportedFeatures.sentences(for: job)

    let warnings: [String] = ofModel.warnings.map(\.description)
    return (errors + ofDrivers.problems, warnings + job.templateWarnings + ofDrivers.warnings)
  }
}

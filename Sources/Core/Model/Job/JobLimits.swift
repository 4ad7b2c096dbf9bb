/// Bounds and defaults of jobs, as the job specification documents them.
public enum JobLimits {
  /// Priorities that a job may have where servers allow them (`job_max_priority`, 100 by default).
  public static let priorities = 1...32_766
  /// Priority of a job that gives none.
  public static let defaultPriority = 50
  /// MHz.
  public static let defaultCPU = 100
  /// Memory in MiB of a task that gives none.
  public static let defaultMemoryMB = 300
  /// Least memory in MiB that a task may ask for.
  public static let minimumMemoryMB = 10
  /// MiB of `ephemeral_disk` for a group that gives none.
  public static let defaultEphemeralDiskMB = 300
  /// Least MiB of `ephemeral_disk`.
  public static let minimumEphemeralDiskMB = 10
  /// Most MHz, MiB or cores that a job may ask for in one place: what a node holds is counted in 32 bits, and sums of
  /// what jobs ask for are made before it is known whether any node has so much.
  public static let mostOfAResource = Int(Int32.max)
  /// Most groups in a job: an allocation keeps its group's position in 16 bits.
  public static let maximumGroups: Int = Int(UInt16.max)
  /// Most members of a gang: each has the addresses of all in its environment.
  public static let largestGang: Int = 1024
  /// The longest `notice` of a checkpoint, in minutes. Work of a higher priority and drains have to wait that long.
  public static let longestNoticeMinutes: Int64 = 15
  /// Most jobs and groups in one `dependency` block.
  public static let mostPrerequisites: Int = 1000
  /// Most errors or warnings reported about one job.
  public static let maximumReportedProblems: Int = 1000
  /// Most bytes of one of them.
  public static let longestProblem: Int = 4096
  /// Weights of affinities; zero is refused besides.
  public static let weights = -100...100
}

/// The errors or warnings about one job, in bounded memory.
///
/// Each sentence repeats the names of the blocks around its subject, so a small job can have gigabytes of them.
public struct ProblemList: Sendable {
  /// The first `JobLimits.maximumReportedProblems` sentences, each shortened to `JobLimits.longestProblem`.
  public private(set) var all: [String] = []

  /// The first sentences of a sequence.
  public init(_ problems: some Sequence<String> = EmptyCollection()) { self += problems }

  /// Adds a sentence. It is worded only if there is room for it.
  public mutating func append(_ problem: @autoclosure () -> String) {
    guard all.count < JobLimits.maximumReportedProblems else { return }
    all.append(problem().shortened(toBytes: JobLimits.longestProblem))
  }

  /// Adds sentences. A lazy sequence is read only as far as there is room.
  public static func += (list: inout ProblemList, problems: some Sequence<String>) {
    for problem in problems.prefix(JobLimits.maximumReportedProblems - list.all.count) { list.append(problem) }
  }
}

extension String {
  /// A message without its middle, if it is longer than about `limit`. Its start names the subject, and its end says what to do.
  public func shortened(toBytes limit: Int) -> String {
    guard utf8.count > limit else { return self }
    return String(decoding: utf8.prefix(limit / 2), as: UTF8.self) + " […] "
      + String(decoding: utf8.suffix(limit / 2), as: UTF8.self)
  }
}

package import Async
package import ClientConfig
package import TemplateEngine
package import Workload

/// A system outside of the node that answers some of the template functions.
package protocol TemplateSource: Sendable {
  /// What has to be asked for the value of a call; nil for a function of another source.
  /// - Throws: `.invalid` for arguments that make no sense.
  func query(for dependency: TemplateDependency) throws(ClientError) -> (any TemplateQuery)?
}

/// One question to a source. `FollowedQuery` asks it again and again for as long as a template needs it.
package protocol TemplateQuery: Sendable {
  associatedtype Answer: TemplateAnswer

  /// Queries with equal keys are asked once for the whole node. It is never shown.
  var key: String { get }
  /// Who answers, as events name it: "Consul".
  var system: String { get }
  /// Which of the node's settings says how it is asked again.
  var retry: KeyPath<TemplateSettings, TemplateSettings.Retry> { get }
  /// Ends the sentence "the template waits …" when the answer lacks what it needs.
  var awaited: String { get }
  /// How a rollout names what is asked for, such as `variable "app"`; nil for what is never held back.
  var subject: String? { get }

  /// The current answer, changed or not.
  /// - Parameters:
  ///   - previous: nil to answer at once; otherwise the call returns when there may be news.
  ///   - waits: false in a retry, which is to show without delay whether the system is back.
  func fetch(after previous: Answer?, waits: Bool) async throws(TemplateSourceError) -> Answer
}

extension TemplateQuery {
  package var awaited: String { "until it is in \(system)" }

  func answer(held: [UInt8]) -> (any TemplateAnswer)? { try? Answer(held: held) }
}

/// What a source said to a query.
package protocol TemplateAnswer: Sendable {
  /// What counts as a change: templates are rendered again when it differs.
  var content: [UInt8] { get }
  /// The same with other words in place of secrets; nil where there is nothing to hide.
  var redacted: Self? { get }
  /// The stored values in it, which no message may quote.
  var secrets: [[UInt8]] { get }
  /// The form in which it is kept while a newer answer is held back; nil for one that expires.
  var held: [UInt8]? { get }
  /// Reads `held`.
  init(held: [UInt8]) throws

  /// The value of a call; nil when the template has to wait, since what it needs is not there.
  func value(of dependency: TemplateDependency) throws -> TemplateValue?
}

extension TemplateAnswer {
  package var redacted: Self? { nil }
}

/// Why a source gave no answer. It is asked again.
package struct TemplateSourceError: Error {
  /// Shown in task events, so without secrets.
  package var message: String
  /// How long the source wants to be left alone.
  package var retryAfter: Duration?
  /// They tell that the source is back, which ends the pause before the next attempt.
  package var recovery: [(signal: Signal, mark: Signal.Mark)]

  package init(_ message: String, retryAfter: Duration? = nil, recovery: [Signal] = []) {
    self.recovery = recovery.map { ($0, $0.mark) }
    self.message = message
    self.retryAfter = retryAfter
  }
}

extension [any TemplateSource] {
  /// The query of the first source that knows the function.
  package func query(for dependency: TemplateDependency) throws(ClientError) -> (any TemplateQuery)? {
    for source in self {
      if let query = try source.query(for: dependency) { return query }
    }
    return nil
  }
}

/// A task hook that answers some of the task's template functions, after its `prerun` or `restore`.
package protocol TemplateSourceProvider: AnyObject {
  var templateSources: [any TemplateSource] { get }
}

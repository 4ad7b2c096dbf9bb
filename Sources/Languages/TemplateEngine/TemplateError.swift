/// Why a template could not be parsed or rendered.
public enum TemplateError: Error, Sendable, Equatable {
  /// The template's text is wrong: `template "NAME", line 1, column 3: PROBLEM`.
  case syntax(ByteString)
  /// Rendering failed: `template "NAME", line 1, column 3: in <EXPRESSION>: PROBLEM`.
  ///
  /// Only what follows `>: ` can quote data. Callers that keep secrets out of messages rely on that.
  case execution(ByteString)
  /// Rendering was stopped because it would exceed one of `TemplateLimits`.
  case limit(TemplateLimit, ByteString)

  /// Classifies an error that ended a rendering. `locate` adds the position to a message that has none yet.
  init(_ error: any Error, locate: (ByteString) -> ByteString) {
    switch error {
    case let located as TemplateError: self = located
    case let exceeded as LimitExceeded: self = .limit(exceeded.limit, locate(ByteString(exceeded.message)))
    case let failure as FunctionFailure: self = .execution(locate(failure.message))
    default: self = .execution(locate(ByteString("\(error)")))
    }
  }

  /// Where the problem is and what it is.
  public var message: ByteString {
    switch self {
    case .syntax(let message), .execution(let message), .limit(_, let message): message
    }
  }
}

extension TemplateError: CustomStringConvertible {
  /// The message.
  public var description: String { message.description }
}

/// Which limit a rendering ran into.
public enum TemplateLimit: String, Sendable {
  /// `TemplateLimits.steps`.
  case steps
  /// `TemplateLimits.outputBytes`.
  case output
  /// `TemplateLimits.depth`.
  case depth
  /// `TemplateLimits.memory`.
  case memory
}

/// How much one rendering may use. A template comes from a job's author and may be wrong or hostile.
public struct TemplateLimits: Sendable {
  /// Evaluated nodes, loop rounds and units of work inside functions (roughly one for 64 bytes handled). Each costs
  /// well under a microsecond in an optimised build.
  public var steps: Int
  /// Bytes of output, and of any one string that a function makes.
  public var outputBytes: Int
  /// Nesting of actions and template calls while rendering, and of values that are printed, compared or encoded. The
  /// default needs a stack of 2 MB in a debug build; set less where a thread has less.
  public var depth: Int
  /// Bytes that a rendering may hold at one time, by `allocatedBytes`.
  public var memory: Int = .max
  /// Tells what the calling thread has allocated and not freed. Only differences count.
  public var allocatedBytes: @Sendable () -> Int = { 0 }

  /// Limits; the defaults suit configuration files.
  public init(steps: Int = 10_000_000, outputBytes: Int = 32 << 20, depth: Int = 500) {
    self.steps = steps
    self.outputBytes = outputBytes
    self.depth = depth
  }
}

/// Thrown inside the engine where a limit is met; becomes `TemplateError.limit` with the place.
struct LimitExceeded: Error {
  let limit: TemplateLimit
  let message: String

  static func steps(_ limit: Int) -> LimitExceeded {
    LimitExceeded(limit: .steps, message: "exceeded the budget of \(limit) steps")
  }

  static func output(_ limit: Int) -> LimitExceeded {
    LimitExceeded(limit: .output, message: "exceeded the output limit of \(limit) bytes")
  }

  static func memory(_ limit: Int) -> LimitExceeded {
    LimitExceeded(limit: .memory, message: "exceeded the memory limit of \(limit) bytes")
  }

  static func depth(_ limit: Int) -> LimitExceeded {
    LimitExceeded(limit: .depth, message: "exceeded maximum nesting depth (\(limit))")
  }
}

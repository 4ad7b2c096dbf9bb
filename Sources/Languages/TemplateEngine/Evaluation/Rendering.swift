/// One execution of a template: its output so far, what it may still use, what it asked its host for.
///
/// Belongs to one thread and one rendering; functions reach it through their `TemplateCall`.
public final class Rendering {
  /// The world as functions may see it.
  public let host: any TemplateHost
  /// What this rendering may use.
  public let limits: TemplateLimits
  /// Outside values that the template asked for.
  public private(set) var used: Set<TemplateDependency> = []
  /// Those of `used` that the host does not know yet, and the missing keys that were printed.
  public private(set) var missing: Set<TemplateDependency> = []
  /// What the template keeps between calls of `scratch`.
  public let scratch = TemplateMap()

  let template: Template
  private(set) var output: [UInt8] = []
  private var steps: Int = 0
  private var depth: Int = 0
  private let allocatedAtStart: Int

  init(_ template: Template, host: any TemplateHost, limits: TemplateLimits) {
    self.template = template
    self.host = host
    self.limits = limits
    allocatedAtStart = limits.allocatedBytes()
  }

  /// Renders into `output`, which on an error holds what came before it.
  func run(_ name: ByteString, _ data: TemplateValue) throws(TemplateError) {
    do {
      try Interpreter.run(try definition(name), over: data, in: self)
    } catch {
      throw TemplateError(error) { "template " + Quoting.quoted(name) + ": " + $0 }
    }
  }

  func definition(_ name: ByteString) throws(FunctionFailure) -> Definition {
    guard let definition = template.definitions[name] else {
      throw FunctionFailure("no template is named " + Quoting.quoted(name))
    }
    return definition
  }

  // MARK: Budget

  /// Counts work against the budget of steps.
  public func charge(_ count: Int = 1) throws {
    let (sum, overflow) = steps.addingReportingOverflow(count)
    steps = overflow ? .max : sum
    if steps > limits.steps { throw LimitExceeded.steps(limits.steps) }
    try reserve(0)
  }

  /// Throws unless there is memory for `count` more things of `size` bytes.
  func reserve(_ count: Int, of size: Int = 1) throws {
    guard limits.memory < .max else { return }
    let held: Int = max(0, limits.allocatedBytes() &- allocatedAtStart)
    guard held <= limits.memory, count <= (limits.memory - held) / max(size, 1) else {
      throw LimitExceeded.memory(limits.memory)
    }
  }

  /// Counts work on a text of that many bytes, and refuses one larger than the output may be.
  public func charge(bytes: Int) throws {
    if bytes > limits.outputBytes { throw LimitExceeded.output(limits.outputBytes) }
    try charge(bytes / 64)
  }

  /// Counts one level of nesting. Unless it throws, `ascend` must follow.
  func descend() throws {
    guard depth < limits.depth else { throw LimitExceeded.depth(limits.depth) }
    depth += 1
  }

  func ascend() { depth -= 1 }

  func write(_ bytes: ArraySlice<UInt8>) throws {
    if output.count + bytes.count > limits.outputBytes { throw LimitExceeded.output(limits.outputBytes) }
    try reserve(bytes.count)
    output += bytes
  }

  // MARK: Dependencies

  /// The outside value, nil when the host does not know it yet; remembered as asked for.
  public func resolve(_ dependency: TemplateDependency) throws -> TemplateValue? {
    used.insert(dependency)
    let value = try host.value(of: dependency)
    if value == nil { missing.insert(dependency) }
    return value
  }

  /// Notes that the text depends on a key that is missing.
  func wait(for key: TemplateDependency) { missing.insert(key) }

  /// Renders another template of the set over `data` and returns its text instead of printing it.
  func text(of name: ByteString, over data: TemplateValue) throws -> ByteString {
    let outer = output
    output = []
    defer { output = outer }
    try Interpreter.run(try definition(name), over: data, in: self)
    return ByteString(bytes: output)
  }
}

/// What a rendering produced and what it depends on.
public struct TemplateResult: Sendable {
  /// The text; with an error, what came before it.
  public let output: ByteString
  /// Outside values that were asked for.
  public let used: Set<TemplateDependency>
  /// Those that the host did not know yet; where there are any, `output` and `error` are provisional.
  public let missing: Set<TemplateDependency>
  /// Why the rendering ended early.
  public let error: TemplateError?
}

extension Template {
  /// Renders as `render` does and tells which outside values went into the text.
  public func renderTracking(
    _ data: TemplateValue = .nil, name: ByteString? = nil, host: any TemplateHost = EmptyHost(),
    limits: TemplateLimits = TemplateLimits()
  ) -> TemplateResult {
    let rendering = Rendering(self, host: host, limits: limits)
    var problem: TemplateError?
    do { try rendering.run(name ?? self.name, data) } catch { problem = error }
    return TemplateResult(
      output: ByteString(bytes: rendering.output), used: rendering.used, missing: rendering.missing, error: problem)
  }
}

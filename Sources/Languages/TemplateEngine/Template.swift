/// The template language: a set of named templates that can call each other, as in Go's text/template.
///
/// ```swift
/// var template = Template("status")
/// try template.parse("{{range .}}{{.ID}} {{end}}")
/// let text = try template.render(try TemplateValue(json: bytes))
/// ```
///
/// The engine is pure: it reads no file, clock or environment; what a template may know comes in through its data, its
/// functions and the `TemplateHost`. The one exception is the random bits of generated keys and certificates.
public struct Template: Sendable {
  /// What `.name` yields for a key that a map lacks.
  public enum MissingKey: String, Sendable {
    /// The absent value, which prints as `<no value>`.
    case `default`
    /// The zero value of the map's element type.
    case zero
    /// As `zero`, except in a map with a `keyKind`. There the key is false in a test, and a rendering that prints it, or
    /// anything made of it, reports it as missing.
    case awaited
    /// An error that ends the rendering.
    case error
  }

  /// The name under which `parse` stores the text outside of `define`, and which messages carry.
  public let name: ByteString
  /// What begins an action; empty for `{{`.
  public var leftDelimiter: ByteString = ""
  /// What ends an action; empty for `}}`.
  public var rightDelimiter: ByteString = ""
  /// How deeply a text may nest, which bounds the stack that `parse` needs.
  public var nestingLimit: Int = TemplateLimits().depth
  /// Behaviour for keys that a map lacks.
  public var missingKey = MissingKey.default
  /// Functions beyond the built-in ones; one with a built-in's name replaces it. Must be set before `parse`.
  public var functions: [ByteString: TemplateFunction] = [:]
  private(set) var definitions: [ByteString: Definition] = [:]

  /// A set with no template yet.
  public init(_ name: ByteString) {
    self.name = name
  }

  /// Parses a text and adds what it defines; `name` defaults to the set's own. A later definition replaces an earlier
  /// one, unless it is empty.
  public mutating func parse(_ text: ByteString, as name: ByteString? = nil) throws(TemplateError) {
    let source = SourceText(name: name ?? self.name, bytes: text.bytes)
    definitions.merge(try TemplateReader.definitions(in: source, for: self)) { old, new in new.isBlank ? old : new }
  }

  /// The canonical text of a parsed template, nil when there is none of that name (default: the set's own).
  public func canonicalText(of name: ByteString? = nil) -> ByteString? {
    definitions[name ?? self.name].map { ByteString(bytes: CanonicalText($0).bytes) }
  }

  /// Renders the template `name` (default: the set's own) over `data`.
  public func render(
    _ data: TemplateValue, name: ByteString? = nil, host: any TemplateHost = EmptyHost(),
    limits: TemplateLimits = TemplateLimits()
  ) throws(TemplateError) -> ByteString {
    let rendering = Rendering(self, host: host, limits: limits)
    try rendering.run(name ?? self.name, data)
    return ByteString(bytes: rendering.output)
  }
}

public import Codec

/// The agent's `ui` block.
public struct UIConfiguration: Record {
  /// Whether `/ui/` serves the UI.
  public var enabled: Bool = true
  /// Whether `job run` prints a link to the UI.
  public var showsCLIHints: Bool = true
  var consul: Link = Link()
  var vault: Link = Link()
  var label: Label = Label()
  /// Sources by the JSON name of a directive, `ConnectSrc`. They replace that directive's default.
  var contentSecurityPolicy: [String: [String]] = [:]

  /// The UI of another system.
  struct Link: Record {
    var url: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "BaseUIURL", &url) }
  }

  /// A badge in the header that tells clusters apart.
  struct Label: Record {
    var text: String = ""
    var backgroundColor: String = ""
    var textColor: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Text", &text)
      v.field(2, "BackgroundColor", &backgroundColor)
      v.field(3, "TextColor", &textColor)
    }
  }

  /// The defaults.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enabled", &enabled)
    v.field(2, "ShowCLIHints", &showsCLIHints)
    v.field(3, "Consul", &consul)
    v.field(4, "Vault", &vault)
    v.field(5, "Label", &label)
    v.field(6, "ContentSecurityPolicy", &contentSecurityPolicy)
  }

  /// The value of the `Content-Security-Policy` header.
  var policyHeader: String {
    let directives: [(name: String, key: String, defaults: [String])] = [
      ("default-src", "DefaultSrc", ["'none'"]), ("script-src", "ScriptSrc", ["'self'"]),
      ("style-src", "StyleSrc", ["'self'"]), ("img-src", "ImgSrc", ["'self'", "data:"]),
      ("connect-src", "ConnectSrc", ["'self'"]), ("form-action", "FormAction", ["'none'"]),
      ("frame-ancestors", "FrameAncestors", ["'none'"]), ("base-uri", "", ["'none'"]),
    ]
    return directives.map { directive in
      // A line break would make the server drop the whole header.
      let given: [String] = (contentSecurityPolicy[directive.key] ?? []).flatMap { source in
        source.split(whereSeparator: \.isWhitespace).map(String.init)
      }
      return ([directive.name] + (given.isEmpty ? directive.defaults : given)).joined(separator: " ")
    }.joined(separator: "; ")
  }
}

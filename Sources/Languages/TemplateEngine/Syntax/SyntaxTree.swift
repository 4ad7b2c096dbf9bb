/// One named template, ready to run.
struct Definition: Sendable {
  let source: SourceText
  let body: [Statement]
  /// How many variables it declares. The parser numbers them; number 0 is `$`.
  let variableCount: Int

  /// Whether it holds nothing but white space. Such a definition never replaces another.
  var isBlank: Bool {
    body.allSatisfy {
      guard case .text(let span) = $0.kind else { return false }
      return Runes.all(Array(source.bytes[span])).allSatisfy(Runes.isSpace)
    }
  }
}

/// A piece of text or an action, with everything nested in it.
struct Statement: Sendable {
  indirect enum Kind: Sendable {
    /// Text that is copied to the output.
    case text(Range<Int>)
    /// Prints the pipeline's value, unless the pipeline stores it in a variable.
    case action(Pipeline)
    /// `if` or `with` and their `else if` or `else with` continuations; `with` moves the dot.
    case choice([Clause], movesDot: Bool, otherwise: [Statement]?)
    /// `range`.
    case loop(Clause, otherwise: [Statement]?)
    /// `template`, and what `block` leaves in its place.
    case include(ByteString, Pipeline?)
    case jump(Jump)
  }

  let kind: Kind
  /// Where it starts in the source.
  let offset: Int
}

/// The actions that leave the body of a loop.
enum Jump: String, Sendable {
  case `break`, `continue`
}

/// A pipeline and the statements that it controls.
struct Clause: Sendable {
  let head: Pipeline
  let body: [Statement]
}

/// `$a, $b := first | second`.
struct Pipeline: Sendable {
  /// The variables that receive the value.
  var targets: [Variable] = []
  /// `:=` rather than `=`.
  var declares: Bool = false
  /// At least one.
  var stages: [Stage] = []
}

/// One command of a pipeline.
struct Stage: Sendable {
  let head: Term
  let arguments: [Term]

  var span: Range<Int> { head.span.lowerBound..<(arguments.last ?? head).span.upperBound }
}

/// A starting point and the fields that are selected from it: `$service.Meta.owner`.
struct Term: Sendable {
  indirect enum Root: Sendable {
    case dot
    case constant(Constant)
    case variable(Variable)
    case function(ByteString)
    case group(Pipeline)
  }

  let root: Root
  let path: [ByteString]
  let span: Range<Int>
}

/// A variable, resolved while parsing.
struct Variable: Sendable {
  /// With its dollar sign.
  let name: ByteString
  /// Its number in the definition; nil where the name is legal but no declaration can have run.
  let number: Int?
}

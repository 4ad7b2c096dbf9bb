internal import Codec

// Quoted strings, heredocs, and text that is all template:
//
//   template = { literal | "${" expression "}"
//              | "%{ if" expression "}" template [ "%{ else }" template ] "%{ endif }"
//              | "%{ for" … "}" template "%{ endfor }" }
extension Parser {
  /// A piece of a template. Literals are only numbered, because their indentation is known at the template's end.
  private enum Segment {
    case literal(Int)
    case value(Expression)
    case choice(Expression, then: [Segment], otherwise: [Segment], SourceRange)
    case loop(Expression.ForClause, body: [Segment], SourceRange)
  }

  /// Segments and what ended them: `else`, `endif`, `endfor`, or nil for the end of the template.
  private typealias Run = (segments: [Segment], ending: String?, end: SourceRange)

  private enum Directive {
    case `if`(Expression)
    case `for`(Expression.ForClause)
    case ending(String)
  }

  /// The literal texts of one template, in source order.
  private struct Literals {
    /// The token that ends the template.
    let closer: Token.Kind
    private(set) var entries: [(text: String, range: SourceRange, isIndented: Bool)] = []
    /// The least indentation of a line. Lines of white space alone do not count.
    private(set) var margin: Int = .max
    private var isAtLineStart: Bool = true

    init(closer: Token.Kind) { self.closer = closer }

    mutating func add(_ text: String, _ range: SourceRange) -> Segment {
      let blanks = text.unicodeScalars.prefix(while: \.properties.isWhitespace)
      let endsLine = text.utf8.last == 0x0A
      let isIndented = isAtLineStart && !(endsLine && blanks.endIndex == text.endIndex)
      if isIndented { margin = min(margin, blanks.prefix { $0 != "\n" && $0 != "\r" }.count) }
      entries.append((text, range, isIndented))
      isAtLineStart = endsLine
      return .literal(entries.count - 1)
    }

    /// Notes a `${` or `%{`.
    mutating func addSequence() {
      if isAtLineStart { margin = 0 }
      isAtLineStart = false
    }

    /// What `<<-` does.
    mutating func removeMargin() {
      for index in entries.indices where entries[index].isIndented {
        entries[index].text = String(entries[index].text.unicodeScalars.dropFirst(margin))
      }
    }
  }

  /// The whole text as a template.
  mutating func parseWholeTemplate() -> Expression? {
    try? template(from: tokens[0].start, to: .endOfFile, removesMargin: false)
  }

  /// A quoted string or a heredoc.
  mutating func parseTemplateTerm() throws(ParseFailure) -> Expression {
    let opener = take()
    return try nested(range(opener)) { parser throws(ParseFailure) in
      try parser.template(
        from: opener.start, to: opener.kind == .openHeredoc ? .closeHeredoc : .closeQuote,
        removesMargin: parser.text(opener).hasPrefix("<<-"))
    }
  }

  private mutating func template(
    from start: SourcePosition, to closer: Token.Kind, removesMargin: Bool
  ) throws(ParseFailure) -> Expression {
    var literals = Literals(closer: closer)
    let all = try run(&literals)
    if let ending = all.ending {
      throw fail("Unmatched directive", "There is no open directive that \"\(ending)\" could belong to.", all.end)
    }
    let whole = range(start, all.end.end)
    // A lone interpolation keeps the type of its value.
    if all.segments.count == 1, case .value(let only) = all.segments[0] { return try node(.templateWrap(only), whole) }
    if removesMargin { literals.removeMargin() }
    return try expression(all.segments, literals, whole)
  }

  private mutating func run(_ literals: inout Literals) throws(ParseFailure) -> Run {
    var segments: [Segment] = []
    while true {
      let token = tokens[next]
      switch token.kind {
      case literals.closer: return (segments, nil, range(take()))
      case .quotedLiteral, .stringLiteral: segments.append(literals.add(try takeLiteral(), range(token)))
      case .templateInterpolation:
        literals.addSequence()
        let advice = "An interpolation holds one expression. For a literal \"${\", as shells use it, write \"$${\"."
        let (value, _) = try enclosed(by: .templateEnd, advice) { parser throws(ParseFailure) in
          try parser.parseExpression()
        }
        segments.append(.value(value))
      case .templateControl:
        literals.addSequence()
        let (directive, place) = try enclosed(by: .templateEnd, "The directive is complete before this.") {
          parser throws(ParseFailure) in try parser.directive()
        }
        switch directive {
        case .ending(let word): return (segments, word, place)
        case .if(let condition): segments.append(try choice(condition, place, &literals))
        case .for(let clause):
          let body = try body(of: place, endingWith: ["endfor"], &literals)
          segments.append(.loop(clause, body: body.segments, .between(place, body.end)))
        }
      default: throw notPartOfTemplate(token, closer: literals.closer)
      }
    }
  }

  private mutating func notPartOfTemplate(_ token: Token, closer: Token.Kind) -> ParseFailure {
    switch token.kind {
    case .quotedNewline:
      fail("Line end in a string", "A quoted string ends on the line where it began.", range(token))
    case .endOfFile where closer == .closeHeredoc:
      fail(
        "Unclosed heredoc", "The end marker must stand alone on its line, and a line end must follow it.", range(token))
    case .endOfFile: fail("Unclosed string", "The closing quote of this string is missing.", range(token))
    default: fail("Invalid template", "This has no meaning inside a template.", range(token))
    }
  }

  /// The text of the next token, without the white space that a `~` on either side strips.
  private mutating func takeLiteral() throws(ParseFailure) -> String {
    func strips(_ index: Int, _ kinds: Token.Kind...) -> Bool {
      index >= 0 && kinds.contains(tokens[index].kind) && text(tokens[index]).utf8.contains(UInt8(ascii: "~"))
    }
    let stripsStart = strips(next - 1, .templateEnd)
    let stripsEnd = strips(next + 1, .templateInterpolation, .templateControl)
    let token = take()
    var scalars = try unescaped(token, quoted: token.kind == .quotedLiteral).unicodeScalars[...]
    if stripsStart { scalars = scalars.drop(while: \.properties.isWhitespace) }
    while stripsEnd, scalars.last?.properties.isWhitespace == true { scalars = scalars.dropLast() }
    return String(scalars)
  }

  private mutating func directive() throws(ParseFailure) -> Directive {
    if accept(word: "if") { return .if(try parseExpression()) }
    if accept(word: "for") { return .for(try parseForHead()) }
    let endings = ["else", "endif", "endfor"]
    if let word = endings.first(where: { accept(word: $0) }) { return .ending(word) }
    let suggestion =
      peek().kind == .identifier ? Suggestion.sentence(for: text(peek()), among: ["if", "for"] + endings) : ""
    throw expected("a directive", "After \"%{\" comes if, else, endif, for or endfor." + suggestion)
  }

  private mutating func choice(
    _ condition: Expression, _ opener: SourceRange, _ literals: inout Literals
  ) throws(ParseFailure) -> Segment {
    let then = try body(of: opener, endingWith: ["endif", "else"], &literals)
    let otherwise = then.ending == "else" ? try body(of: opener, endingWith: ["endif"], &literals) : nil
    return .choice(
      condition, then: then.segments, otherwise: otherwise?.segments ?? [], .between(opener, (otherwise ?? then).end))
  }

  /// What a directive encloses, up to one of `endings`.
  private mutating func body(
    of opener: SourceRange, endingWith endings: [String], _ literals: inout Literals
  ) throws(ParseFailure) -> Run {
    let body = try nested(opener) { parser throws(ParseFailure) in try parser.run(&literals) }
    guard let ending = body.ending else {
      throw fail("Unclosed directive", "This directive has no \"\(endings[0])\".", opener)
    }
    guard endings.contains(ending) else {
      let detail = "The directive on line \(opener.start.line) needs its \"\(endings[0])\" before this one."
      throw fail("Unmatched directive", detail, body.end)
    }
    return body
  }

  private mutating func expression(
    _ segments: [Segment], _ literals: Literals, _ whole: SourceRange
  ) throws(ParseFailure) -> Expression {
    var parts: [Expression] = []
    for segment in segments {
      switch segment {
      case .value(let value): parts.append(value)
      case .literal(let number):
        parts.append(try node(.literal(.string(literals.entries[number].text)), literals.entries[number].range))
      case .loop(let clause, let body, let place):
        let each = try expression(body, literals, place)
        parts.append(try node(.templateFor(clause, body: each), place))
      case .choice(let condition, let then, let otherwise, let place):
        let (first, second) = (try expression(then, literals, place), try expression(otherwise, literals, place))
        parts.append(try node(.conditional(condition: condition, then: first, otherwise: second), place))
      }
    }
    return try node(.template(parts), whole)
  }
}

internal import BaseEncoding

/// What parsing found: the parsed thing as far as it could be understood, and everything wrong with the text.
public struct Parsed<Result: Sendable>: Sendable {
  /// What could be understood.
  public var result: Result
  /// Everything that is wrong, in source order.
  public var diagnostics: [Diagnostic]

  /// A result with its diagnostics.
  public init(result: Result, diagnostics: [Diagnostic]) {
    self.result = result
    self.diagnostics = diagnostics
  }

  /// The result, or all diagnostics thrown when there is an error among them.
  public func get() throws(Diagnostics) -> Result {
    if diagnostics.hasErrors { throw Diagnostics(diagnostics) }
    return result
  }
}

/// Parses HCL native syntax. Time and memory are linear in the text; nesting deeper than `maximumNesting` is an error, so
/// that no input can exhaust the stack.
public enum HCLParser {
  /// Levels of brackets, blocks, interpolations, conditionals and unary operators inside of each other.
  public static let maximumNesting = 128
  /// Levels of an expression's tree, where a chain of operators counts as one level each.
  public static let maximumDepth = 512
  /// Diagnostics for one file; what follows is not reported.
  public static let maximumDiagnostics = 100

  /// The tokens of a file, and what is wrong with them.
  package static func tokens(of source: SourceFile) -> Parsed<[Token]> {
    let tokens = Lexer.tokens(of: source.bytes, start: .configuration, closesQuotes: false)
    return Parsed(result: tokens, diagnostics: StrayText.diagnostics(in: tokens, of: source))
  }

  /// Parses a whole file.
  /// - Parameter asFirstVersion: takes what files written for HCL 1 have and the specification of HCL 2 has not: names in
  ///   quotes (`"a.b" = value`), and any number of arguments and blocks on one line, with commas between them or without.
  public static func parse(_ source: SourceFile, asFirstVersion: Bool = false) -> Parsed<Body> {
    if let problem = TextEncoding.wideEncodingProblem(source.bytes) ?? TextEncoding.lineEndProblem(source.bytes) {
      return source.refused(because: problem)
    }
    var parser = Parser(source, .configuration, isBody: true)
    parser.isFirstVersion = asFirstVersion
    let body = parser.parseFile()
    return Parsed(result: body, diagnostics: parser.finished)
  }

  /// Parses one expression, such as the value of a `-var` flag. Nil result when it can't be understood.
  public static func parseExpression(_ source: SourceFile) -> Parsed<Expression?> {
    var parser = Parser(source, .configuration, isBody: false)
    let expression = parser.parseWholeExpression()
    return Parsed(result: expression, diagnostics: parser.finished)
  }

  /// Parses text as a template without quotes: `hello ${name}`.
  public static func parseTemplate(_ source: SourceFile) -> Parsed<Expression?> {
    var parser = Parser(source, .template, isBody: false)
    let expression = parser.parseWholeTemplate()
    return Parsed(result: expression, diagnostics: parser.finished)
  }
}

/// Thrown inside of the parser after the diagnostic has been recorded: the construct can't be understood further.
struct ParseFailure: Error {}

/// A recursive-descent parser over the tokens. This file: tokens, recovery, bodies. Expressions and templates are
/// extensions beside it.
struct Parser {
  let source: SourceFile
  /// As `LineLayout` gives them.
  let tokens: [Token]
  private let depths: [Int]
  /// Where the first token begins, which may be a comment.
  private let origin: SourcePosition
  var next = 0
  var nesting = 0
  /// Whether the text may be HCL 1.
  var isFirstVersion = false
  var diagnostics: [Diagnostic]
  private var places: Set<SourceRange>

  /// - Parameter isBody: false for a lone expression or template, in which line ends separate nothing.
  init(_ source: SourceFile, _ start: Lexer.Start, isBody: Bool) {
    self.source = source
    let all = Lexer.tokens(of: source.bytes, start: start, closesQuotes: true)
    let layout = LineLayout(all, of: source, isBody: isBody)
    (tokens, depths, origin) = (layout.tokens, layout.depths, all[0].start)
    diagnostics = StrayText.diagnostics(in: all, of: source)
    places = Set(diagnostics.compactMap(\.subject))
  }

  var finished: [Diagnostic] {
    diagnostics.enumerated().sorted {
      ($0.element.subject?.start.byte ?? 0, $0.offset) < ($1.element.subject?.start.byte ?? 0, $1.offset)
    }.map(\.element)
  }

  // MARK: Tokens

  /// The next token, without taking it.
  func peek() -> Token { tokens[next] }

  @discardableResult
  mutating func take() -> Token {
    let token = peek()
    if next < tokens.count - 1 { next += 1 }
    return token
  }

  func text(_ token: Token) -> String { source.text(token.start.byte, token.end.byte) }

  func range(_ token: Token) -> SourceRange {
    SourceRange(file: source.name, start: token.start, end: token.end)
  }

  func range(_ start: SourcePosition, _ end: SourcePosition) -> SourceRange {
    SourceRange(file: source.name, start: start, end: end)
  }

  func isWord(_ token: Token, _ word: String) -> Bool {
    token.kind == .identifier && text(token) == word
  }

  /// A name as the language has it: in Unicode normalization form C.
  func name(_ token: Token) -> String { Value.string(text(token)).asString ?? text(token) }

  mutating func report(_ summary: String, _ detail: String, _ subject: SourceRange, context: SourceRange? = nil) {
    guard diagnostics.count < HCLParser.maximumDiagnostics else { return }
    // Two messages about one place rarely tell more than the first.
    guard places.insert(subject).inserted else { return }
    diagnostics.append(Diagnostic(.error, summary, detail, subject: subject, context: context))
  }

  mutating func fail(_ summary: String, _ detail: String, _ subject: SourceRange, context: SourceRange? = nil)
    -> ParseFailure
  {
    report(summary, detail, subject, context: context)
    return ParseFailure()
  }

  /// Runs `body` one level deeper.
  mutating func nested<T>(
    _ at: SourceRange, _ body: (inout Parser) throws(ParseFailure) -> T
  ) throws(ParseFailure) -> T {
    guard nesting < HCLParser.maximumNesting else {
      throw fail(
        "Nested too deeply",
        "At most \(HCLParser.maximumNesting) levels of brackets, blocks and interpolations may be inside of each other.",
        at)
    }
    nesting += 1
    defer { nesting -= 1 }
    return try body(&self)
  }

  /// Makes an expression node, unless the tree would be too deep.
  mutating func node(_ kind: Expression.Kind, _ range: SourceRange) throws(ParseFailure) -> Expression {
    let expression = Expression(kind, range)
    guard expression.depth <= HCLParser.maximumDepth else {
      throw fail(
        "Expression too long",
        "An expression may chain or nest at most \(HCLParser.maximumDepth) operations. Split it up.", range)
    }
    return expression
  }

  // MARK: Bodies

  mutating func parseFile() -> Body {
    var items: [Body.Item] = []
    var known: [String: SourceRange] = [:]
    while true {
      parseItems(&items, &known)
      let stop = peek()
      if stop.kind == .endOfFile { break }
      report("Unexpected closing brace", "There is no open block that this brace could close.", range(stop))
      take()
    }
    let end = tokens[tokens.count - 1]
    return Body(items: items, range: range(origin, end.end), endRange: range(end))
  }

  /// Reads items up to a closing brace or the end of the file, neither of which it takes.
  private mutating func parseItems(_ items: inout [Body.Item], _ known: inout [String: SourceRange]) {
    while true {
      let token = peek()
      switch token.kind {
      case .newline: take()
      case .endOfFile: return
      case .closeBrace: return
      default:
        let start = next
        do throws(ParseFailure) {
          try parseItem(&items, &known)
        } catch {
          recover(from: start)
        }
      }
    }
  }

  private mutating func parseItem(_ items: inout [Body.Item], _ known: inout [String: SourceRange]) throws(ParseFailure)
  {
    let first = peek()
    guard first.kind == .identifier else {
      if first.kind == .openQuote, isFirstVersion {
        let (name, range) = try parseLabel()
        return try add(try parseAttribute(name, range), &items, &known)
      }
      if first.kind == .openQuote {
        throw fail(
          "Quoted name", "Names of arguments and blocks are written without quotes.", range(first))
      }
      throw fail(
        "Expected an argument or a block", "An argument (name = value) or a block (name { … }) belongs here.",
        range(first))
    }
    take()
    let after = peek()
    switch after.kind {
    case .equal:
      try add(try parseAttribute(name(first), range(first)), &items, &known)
    case .openBrace, .openQuote, .identifier:
      let block = try parseBlock(first)
      items.append(.block(block))
      try endOfItem("block")
    case .colon:
      throw fail(
        "Expected an argument or a block",
        "To set an argument, put an equals sign after its name: "
          + "\(text(first)) = …", range(after))
    default:
      throw fail(
        "Expected an argument or a block",
        "After \"\(text(first))\" either an equals sign is needed, to set an argument, or an opening brace, to begin a block.",
        range(first))
    }
  }

  private mutating func add(
    _ attribute: Attribute, _ items: inout [Body.Item], _ known: inout [String: SourceRange]
  ) throws(ParseFailure) {
    if let earlier = known[attribute.name] {
      report(
        "Argument set twice",
        "The argument \"\(attribute.name)\" has been set on line \(earlier.start.line) already; it can be set once only.",
        attribute.nameRange)
    } else {
      known[attribute.name] = attribute.nameRange
      items.append(.attribute(attribute))
    }
    try endOfItem("argument")
  }

  private mutating func endOfItem(_ what: String) throws(ParseFailure) {
    let token = peek()
    switch token.kind {
    case .newline: take()
    case .endOfFile: break
    case .comma where isFirstVersion: take()
    // What follows is the next item's, or closes the block.
    case _ where isFirstVersion: break
    default:
      throw fail(
        "Missing line end after \(what)",
        token.kind == .comma
          ? "Arguments are separated by line ends, not by commas: put each on a line of its own."
          : "Something follows the \(what) on its line; put it on a line of its own.", range(token))
    }
  }

  private mutating func parseAttribute(_ name: String, _ nameRange: SourceRange) throws(ParseFailure) -> Attribute {
    let equals = peek()
    guard accept(.equal) else {
      throw fail(
        "Invalid argument", "An equals sign is needed after the argument's name: \"\(name)\" = …", range(equals))
    }
    let expression = try parseExpression()
    return Attribute(
      name: name, expression: expression, nameRange: nameRange, range: range(nameRange.start, expression.range.end))
  }

  private mutating func parseBlock(_ type: Token) throws(ParseFailure) -> Block {
    var labels: [String] = []
    var labelRanges: [SourceRange] = []
    var headerEnd = type.end
    while true {
      let token = peek()
      switch token.kind {
      case .openBrace:
        take()
        let header = range(type.start, headerEnd)
        let body = try nested(range(token)) { parser throws(ParseFailure) in
          try parser.parseBlockBody(open: token)
        }
        return Block(
          type: name(type), labels: labels, body: body, typeRange: range(type), labelRanges: labelRanges,
          headerRange: header)
      case .identifier:
        take()
        labels.append(name(token))
        labelRanges.append(range(token))
        headerEnd = token.end
      case .openQuote:
        let (label, labelRange) = try parseLabel()
        labels.append(label)
        labelRanges.append(labelRange)
        headerEnd = labelRange.end
      case .equal:
        throw fail(
          "Malformed block header",
          "A block begins with its type, then labels, then an opening brace. Is \"\(text(type))\" an argument? Its name is one word.",
          range(token))
      case .newline:
        throw fail(
          "Malformed block header", "The block's opening brace must be on the same line as its type and labels.",
          range(token), context: range(type.start, token.end))
      default:
        throw fail(
          "Malformed block header", "A label or the opening brace of the block is needed here.", range(token),
          context: range(type.start, token.end))
      }
    }
  }

  /// A quoted string without interpolations.
  private mutating func parseLabel() throws(ParseFailure) -> (String, SourceRange) {
    let open = take()
    var label = ""
    while true {
      let token = peek()
      switch token.kind {
      case .quotedLiteral: label += try unescaped(take(), quoted: true)
      case .closeQuote: return (Value.string(label).asString ?? label, range(open.start, take().end))
      case .templateInterpolation, .templateControl:
        throw fail(
          "Invalid block label",
          "Labels are fixed text: \"${\" and \"%{\" have no meaning here. Double the first character to write it.",
          range(token), context: range(open.start, token.end))
      case .quotedNewline: throw ParseFailure()
      default:
        throw fail("Unclosed string", "The quote of this label is not closed on its line.", range(open))
      }
    }
  }

  private mutating func parseBlockBody(open: Token) throws(ParseFailure) -> Body {
    var items: [Body.Item] = []
    var known: [String: SourceRange] = [:]
    let first = peek()
    switch isFirstVersion ? Token.Kind.newline : first.kind {
    case .newline:
      parseItems(&items, &known)
      let close = peek()
      guard close.kind == .closeBrace else {
        throw fail("Unclosed block", "This block has no closing brace before the end of the file.", range(open))
      }
      take()
      return Body(items: items, range: range(open.start, close.end), endRange: range(close))
    case .closeBrace:
      take()
      return Body(items: [], range: range(open.start, first.end), endRange: range(first))
    case .identifier:
      take()
      let after = peek()
      guard after.kind == .equal else {
        throw fail(
          "Too much for a one-line block",
          "A block on one line holds one argument at most and no other block. Put its content on lines of its own.",
          range(first.start, after.kind == .openBrace ? after.end : first.end))
      }
      let attribute = try parseAttribute(name(first), range(first))
      let close = peek()
      switch close.kind {
      case .closeBrace:
        take()
        return Body(
          items: [.attribute(attribute)], range: range(open.start, close.end), endRange: range(close))
      case .comma:
        throw fail(
          "Too much for a one-line block",
          "A block on one line holds one argument at most. Put its arguments on lines of their own, without commas.",
          range(close))
      case .newline:
        throw fail(
          "Too much for a one-line block",
          "A block that begins on one line with its argument must be closed on that line too. Or put the argument on the next line.",
          range(close))
      default:
        throw fail(
          "Too much for a one-line block", "Only the closing brace may follow the argument of a block on one line.",
          range(close))
      }
    default:
      throw fail(
        "Invalid block body", "A line end, an argument or the closing brace is needed after the opening brace.",
        range(first.kind == .endOfFile ? open : first))
    }
  }

  // MARK: Recovery

  /// Skips the rest of the item that began at token `start`: past the next line end outside of its brackets, or up to the
  /// closing brace of the block around it.
  private mutating func recover(from start: Int) {
    while peek().kind != .endOfFile, depths[next] >= depths[start] {
      let isOutside: Bool = depths[next] == depths[start]
      if [.newline, .quotedNewline].contains(take().kind), isOutside { return }
    }
  }
}

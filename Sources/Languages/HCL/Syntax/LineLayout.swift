/// The tokens that the parser sees: no comments, and only those line ends that separate something.
///
/// Whether a line end separates depends on the innermost open bracket. It does in a body and in an object, and does not in
/// parentheses, square brackets, template sequences and `for` expressions. One pass decides this for the whole text, so the
/// grammar's rules keep no state about it.
struct LineLayout {
  private(set) var tokens: [Token] = []
  /// For each token, how many brackets and quotes are open around it. A bracket is not inside of itself.
  private(set) var depths: [Int] = []

  private let source: SourceFile
  private let all: [Token]
  private var open: [(closer: Token.Kind, hasLines: Bool)] = []
  /// How many of `open` wait for each closer, so that a closer without an opener costs no search.
  private var waiting: [Token.Kind: Int] = [:]

  private static let closers: [Token.Kind: Token.Kind] = [
    .openBrace: .closeBrace, .openBracket: .closeBracket, .openParenthesis: .closeParenthesis, .openQuote: .closeQuote,
    .openHeredoc: .closeHeredoc, .templateInterpolation: .templateEnd, .templateControl: .templateEnd,
  ]

  /// - Parameter isBody: whether line ends outside of all brackets separate.
  init(_ all: [Token], of source: SourceFile, isBody: Bool) {
    (self.all, self.source) = (all, source)
    tokens.reserveCapacity(all.count)
    for (index, token) in all.enumerated() {
      switch token.kind {
      case .comment where !isLineComment(token): break
      case .comment, .newline:
        if beginsItem(at: index + 1) { closeListsLeftOpen() }
        if open.last?.hasLines ?? isBody { keep(Token(kind: .newline, start: token.start, end: token.end)) }
      case .quotedNewline:
        closeStringsLeftOpen()
        keep(token)
      case .closeBrace, .closeBracket, .closeParenthesis, .closeQuote, .closeHeredoc, .templateEnd:
        close(token.kind)
        keep(token)
      default:
        keep(token)
        guard let closer = Self.closers[token.kind] else { break }
        open.append((closer, hasLines: token.kind == .openBrace && !beginsLoop(at: index + 1)))
        waiting[closer, default: 0] += 1
      }
    }
  }

  private mutating func keep(_ token: Token) {
    tokens.append(token)
    depths.append(open.count)
  }

  /// Closes the innermost bracket that `closer` fits, with all that was left open inside of it.
  private mutating func close(_ closer: Token.Kind) {
    guard waiting[closer, default: 0] > 0 else { return }
    while let innermost = open.popLast()?.closer {
      waiting[innermost, default: 0] -= 1
      if innermost == closer { return }
    }
  }

  // MARK: Keeping one forgotten bracket from spoiling the rest of the file

  private mutating func closeListsLeftOpen() {
    while let closer = open.last?.closer, closer == .closeBracket || closer == .closeParenthesis { close(closer) }
  }

  /// As the lexer does at a line end in quotes: the string ends, and so does each string that interpolates it.
  private mutating func closeStringsLeftOpen() {
    close(.closeQuote)
    while open.count >= 2, open[open.count - 2].closer == .closeQuote { close(.closeQuote) }
  }

  /// Whether `name =`, `name {` or `name "` stands at `index`. No list can hold that, except with the words of a loop.
  private func beginsItem(at index: Int) -> Bool {
    index + 1 < all.count && all[index].kind == .identifier
      && [.equal, .openBrace, .openQuote].contains(all[index + 1].kind) && !isWord(all[index], "in")
      && !isWord(all[index], "if")
  }

  // MARK: Looking ahead

  /// Whether `for x in` or `for k,` follows.
  private func beginsLoop(at index: Int) -> Bool {
    var ahead = all[index...].lazy.filter { $0.kind != .newline && $0.kind != .comment }.makeIterator()
    guard let first = ahead.next(), isWord(first, "for"), ahead.next()?.kind == .identifier, let third = ahead.next()
    else { return false }
    return third.kind == .comma || isWord(third, "in")
  }

  private func isWord(_ token: Token, _ word: String) -> Bool {
    token.kind == .identifier && source.bytes[token.start.byte..<token.end.byte].elementsEqual(word.utf8)
  }

  /// Such a comment includes its line end.
  private func isLineComment(_ comment: Token) -> Bool { source.bytes[comment.end.byte - 1] == UInt8(ascii: "\n") }
}

/// Decides which tokens of a line have a space before them in the canonical layout.
///
/// Each token states a preference for the gap on either side of it, as a weight: positive for a space, negative for
/// none. The greater magnitude wins, and a gap that neither token cares about gets a space.
enum TokenSpacing {
  /// For each token, whether a space precedes it.
  static func gaps(in line: [Token], _ source: SourceFile) -> [Bool] {
    var previous: Token.Kind?
    var pending = Int.min + 1
    return line.map { token in
      let own = weight(before: token.kind, following: previous)
      let isSpaced = (abs(own) > abs(pending) ? own : pending) >= 0
      // In `for x in [1]` the bracket is not an index.
      let isKeyword =
        previous == .identifier && source.bytes[token.start.byte..<token.end.byte].elementsEqual("in".utf8)
      pending = token.kind == .identifier && isKeyword ? 4 : weight(after: token.kind, following: previous)
      previous = token.kind
      return isSpaced
    }
  }

  private static func weight(before kind: Token.Kind, following previous: Token.Kind?) -> Int {
    switch (previous, kind) {
    case (_, .newline), (_, .dot), (_, .comma), (_, .ellipsis), (.identifier, .openParenthesis): -7
    case (_, .quotedLiteral), (_, .stringLiteral), (_, .closeQuote), (_, .closeHeredoc): -5
    case (.identifier, .openBracket), (.number, .openBracket), (.openBrace, .closeBrace): -3
    case (_, .openBracket) where previous?.closesBracket == true: -3
    case (.templateEnd, .templateInterpolation), (.templateEnd, .templateControl): -3
    case (_, .closeBrace), (.closeBrace, .templateEnd), (.templateInterpolation, .openBrace),
      (.templateControl, .openBrace):
      2
    default: kind.closesBracket ? -1 : 0
    }
  }

  private static func weight(after kind: Token.Kind, following previous: Token.Kind?) -> Int {
    switch kind {
    case .dot: -7
    case .comma: 6
    case .quotedLiteral, .stringLiteral, .openQuote, .openHeredoc: -5
    case .bang: -4
    case .minus: previous.map(expectsOperand) ?? true ? -4 : 4
    case .openBrace: 2
    default: kind.opensBracket ? -1 : 0
    }
  }

  /// Whether a minus after this token is a sign rather than a subtraction.
  private static func expectsOperand(_ kind: Token.Kind) -> Bool {
    switch kind {
    case .openParenthesis, .openBrace, .openBracket, .equal, .colon, .comma, .question, .bang: true
    default: BinaryOperator.byToken[kind] != nil
    }
  }
}

extension Token.Kind {
  var opensBracket: Bool {
    [.openBrace, .openBracket, .openParenthesis, .templateControl, .templateInterpolation].contains(self)
  }

  var closesBracket: Bool { [.closeBrace, .closeBracket, .closeParenthesis, .templateEnd].contains(self) }
}

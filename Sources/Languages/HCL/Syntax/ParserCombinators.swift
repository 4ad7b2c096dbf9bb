// The steps from which the rules for expressions, collections and templates are built.
extension Parser {
  /// Takes the next token if it is of this kind.
  mutating func accept(_ kind: Token.Kind) -> Bool {
    guard peek().kind == kind else { return false }
    take()
    return true
  }

  /// Takes the next token if it is this word.
  mutating func accept(word: String) -> Bool { isWord(peek(), word) && accept(.identifier) }

  /// Reports that the next token is not `what` the grammar needs.
  mutating func expected(_ what: String, _ advice: String) -> ParseFailure {
    fail("Expected \(what)", advice, range(peek()))
  }

  /// Takes an opening bracket, runs `content`, and takes the closing bracket.
  /// - Parameter advice: what to say when something else stands in the closing bracket's place.
  /// - Returns: the content and the range from bracket to bracket.
  mutating func enclosed<Content>(
    by closer: Token.Kind, _ advice: String, _ content: (inout Parser) throws(ParseFailure) -> Content
  ) throws(ParseFailure) -> (Content, SourceRange) {
    let opener = take()
    let result = try content(&self)
    let last = peek()
    if accept(closer) { return (result, range(opener.start, last.end)) }
    if last.kind == .endOfFile || last.kind == .newline {
      let limit = last.kind == .newline ? "line \(last.end.line)" : "the end of the file"
      throw fail("Unclosed bracket", "This bracket is not closed before \(limit).", range(opener))
    }
    let symbol = closer == .closeParenthesis ? ")" : closer == .closeBracket ? "]" : "}"
    throw fail("Expected \"\(symbol)\"", advice, range(last), context: range(opener.start, last.end))
  }

  /// Expressions with commas between them, and perhaps one after the last. Leaves `closer` in place.
  mutating func expressions(until closer: Token.Kind) throws(ParseFailure) -> [Expression] {
    var list: [Expression] = []
    repeat {
      if [closer, .newline, .endOfFile].contains(peek().kind) { break }
      list.append(try parseExpression())
    } while accept(.comma)
    return list
  }
}

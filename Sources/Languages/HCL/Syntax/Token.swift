/// The smallest piece of HCL text.
package struct Token: Sendable {
  package enum Kind: Sendable {
    case openBrace
    case closeBrace
    case openBracket
    case closeBracket
    case openParenthesis
    case closeParenthesis
    case openQuote
    case closeQuote
    case openHeredoc
    case closeHeredoc
    case star
    case slash
    case plus
    case minus
    case percent
    case equal
    case equalTo
    case notEqual
    case lessThan
    case lessThanOrEqual
    case greaterThan
    case greaterThanOrEqual
    case and
    case or
    case bang
    case dot
    case comma
    case ellipsis
    case fatArrow
    case question
    case colon
    case templateInterpolation
    case templateControl
    case templateEnd
    case quotedLiteral
    case stringLiteral
    case number
    case identifier
    case comment
    case newline
    case endOfFile
    /// A line end inside of quotes.
    case quotedNewline
    /// A character that is no part of the language, or a byte that is not UTF-8.
    case stray
  }

  package var kind: Kind
  package var start: SourcePosition
  package var end: SourcePosition
}

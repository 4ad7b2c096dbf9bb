// tuple  = "[" ( expressions | for ":" expression [ "if" expression ] ) "]"
// object = "{" ( items | for ":" expression "=>" expression [ "..." ] [ "if" expression ] ) "}"
// for    = "for" name [ "," name ] "in" expression
extension Parser {
  /// A tuple or an object, with its elements listed or computed by `for`.
  mutating func parseCollection() throws(ParseFailure) -> Expression {
    let isObject = peek().kind == .openBrace
    let advice =
      isObject
      ? "Attributes are separated by line ends or commas."
      : "Items are separated by commas, and the list ends with \"]\"."
    let (kind, whole) = try enclosed(by: isObject ? .closeBrace : .closeBracket, advice) {
      parser throws(ParseFailure) -> Expression.Kind in
      while isObject, parser.accept(.newline) {}
      if parser.accept(word: "for") { return try parser.comprehension(isObject: isObject) }
      return isObject ? .object(try parser.objectItems()) : .tuple(try parser.expressions(until: .closeBracket))
    }
    return try node(kind, whole)
  }

  private mutating func objectItems() throws(ParseFailure) -> [Expression.ObjectItem] {
    var items: [Expression.ObjectItem] = []
    repeat {
      while accept(.newline) {}
      if peek().kind == .closeBrace || peek().kind == .endOfFile { break }
      let key = try parseExpression()
      guard accept(.equal) || accept(.colon) else {
        throw expected("an equals sign", "An attribute of an object is written: name = value.")
      }
      items.append(Expression.ObjectItem(key: key, value: try parseExpression(), bareName: key.keyword))
    } while accept(.comma) || accept(.newline)
    return items
  }

  /// What follows `for` in brackets or braces.
  private mutating func comprehension(isObject: Bool) throws(ParseFailure) -> Expression.Kind {
    let form = isObject ? "Write {for x in collection : key => value}." : "Write [for x in collection : value]."
    var clause = try parseForHead()
    guard accept(.colon) else { throw expected("a colon", form) }
    let first = try parseExpression()
    guard !isObject || accept(.fatArrow) else { throw expected("\"=>\"", form) }
    let second = isObject ? try parseExpression() : nil
    let isGrouped = isObject && accept(.ellipsis)
    if accept(word: "if") { clause.condition = try parseExpression() }
    guard [.closeBrace, .closeBracket, .endOfFile].contains(peek().kind) else {
      throw expected("the end of the for expression", form)
    }
    return second.map { .forObject(clause, key: first, value: $0, grouped: isGrouped) }
      ?? .forTuple(clause, value: first)
  }

  /// `k, v in collection` or `v in collection`.
  mutating func parseForHead() throws(ParseFailure) -> Expression.ForClause {
    let form = "A loop starts with: for x in collection, or: for k, v in collection."
    var names: [String] = []
    repeat {
      guard peek().kind == .identifier else { throw expected("a variable's name", form) }
      names.append(name(take()))
    } while names.count < 2 && accept(.comma)
    guard accept(word: "in") else { throw expected("\"in\"", form) }
    return Expression.ForClause(
      keyVariable: names.dropLast().first, valueVariable: names[names.count - 1], collection: try parseExpression(),
      condition: nil)
  }
}

/// What `range` visits: the elements of a list, the entries of a map in the order of their keys, or 0 up to an integer.
struct LoopItems {
  let count: Int
  /// The index or key, and the element, of a round.
  let item: (Int) -> (key: TemplateValue, element: TemplateValue)

  /// `withKeys` says that the loop has two variables.
  init(_ subject: TemplateValue, withKeys: Bool) throws(FunctionFailure) {
    switch subject {
    case .nil:
      count = 0
      item = { _ in (.nil, .nil) }
    case .list(let list):
      count = list.count
      item = { (.int($0), list.elements[$0]) }
    case .bytes(let bytes):
      count = bytes.count
      item = { (.int($0), .byte(bytes[$0])) }
    case .map(let map):
      let entries = map.sorted
      count = entries.count
      item = { (.string(entries[$0].key), entries[$0].value) }
    default:
      guard let limit = subject.wholeNumber else {
        throw FunctionFailure("\"range\" needs a list, a map or an integer, but got \(subject.typePhrase)")
      }
      guard !withKeys else { throw FunctionFailure("\"range\" over an integer sets one variable, not two") }
      count = Int(clamping: max(limit, 0))
      item = { (.nil, TemplateValue.integer(Int128($0), as: subject.type) ?? .int($0)) }
    }
  }
}

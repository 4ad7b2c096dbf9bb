/// Gives each variable of one definition a number while it is parsed, so that rendering needs no search by name.
struct Scope {
  /// The variables that are visible, by name.
  private var visible: [ByteString: Variable] = ["$": Variable(name: "$", number: 0)]
  /// What each change of `visible` replaced, oldest first.
  private var history: [(name: ByteString, previous: Variable?)] = []
  /// How many numbers were given out.
  private(set) var count: Int = 1
  /// How many `range` bodies enclose the current position.
  var loopDepth: Int = 0

  /// The current state, to return to with `close`.
  var mark: Int { history.count }

  subscript(name: ByteString) -> Variable? { visible[name] }

  /// Creates a variable that hides any other of its name.
  mutating func declare(_ name: ByteString) -> Variable {
    count += 1
    return show(Variable(name: name, number: count - 1))
  }

  /// The visible variable of that name. If there is none, the name becomes legal but has no value.
  ///
  /// The language accepts `$x := $x`, `$x = 1` without a declaration, and a variable of an `if` body in its `else`
  /// body. They fail only if they are executed.
  @discardableResult
  mutating func mention(_ name: ByteString) -> Variable {
    visible[name] ?? show(Variable(name: name, number: nil))
  }

  /// Forgets the variables created since `mark` and returns their names.
  @discardableResult
  mutating func close(_ mark: Int) -> [ByteString] {
    let undone = Array(history[mark...])
    history.removeSubrange(mark...)
    for change in undone.reversed() { visible[change.name] = change.previous }
    return undone.map(\.name)
  }

  private mutating func show(_ variable: Variable) -> Variable {
    history.append((variable.name, visible.updateValue(variable, forKey: variable.name)))
    return variable
  }
}

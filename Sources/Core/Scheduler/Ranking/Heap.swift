/// What has an order of its own in a `Heap`.
protocol Ranked {
  func comes(before other: Self) -> Bool
}

/// A binary heap: `first` comes before all others.
struct Heap<Element: Ranked> {
  private var elements: [Element]

  init(_ elements: [Element] = []) {
    self.elements = elements
    order()
  }

  /// Adds an element without giving it its place; `order` must follow the last one.
  mutating func append(_ element: Element) { elements.append(element) }

  /// Gives every element its place.
  mutating func order() {
    for position in stride(from: elements.count / 2 - 1, through: 0, by: -1) { siftDown(from: position) }
  }

  var first: Element? { elements.first }
  var isEmpty: Bool { elements.isEmpty }

  mutating func insert(_ element: Element) {
    elements.append(element)
    var position = elements.count - 1
    while position > 0, elements[position].comes(before: elements[(position - 1) / 2]) {
      elements.swapAt(position, (position - 1) / 2)
      position = (position - 1) / 2
    }
  }

  mutating func removeFirst() {
    guard let last = elements.popLast(), !elements.isEmpty else { return }
    elements[0] = last
    siftDown(from: 0)
  }

  /// Changes the first element, which then may have to leave its place to another.
  mutating func changeFirst(_ change: (inout Element) -> Void) {
    if elements.isEmpty { return }
    change(&elements[0])
    siftDown(from: 0)
  }

  private mutating func siftDown(from start: Int) {
    var position = start
    while true {
      let left = 2 * position + 1
      if left >= elements.count { return }
      let right = left + 1
      let child = right < elements.count && elements[right].comes(before: elements[left]) ? right : left
      if !elements[child].comes(before: elements[position]) { return }
      elements.swapAt(position, child)
      position = child
    }
  }
}

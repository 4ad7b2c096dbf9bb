import TestKit
import Testing

@testable import State

@Suite struct OrderedTableTests {
  /// Built as a whole or grown in sorted batches, then changed at random: the same as a dictionary.
  @Test(arguments: [0, 1, 17, 18, 19, 24, 25, 324, 325, 50_000]) func whatIsBuiltAsAWholeGrowsOn(size: Int) {
    var generator = SeededGenerator(seed: UInt64(size))
    var table = OrderedTable<Int, Int>(ascending: Array(0..<size).map { $0 * 3 }, value: 7)
    var model = Dictionary(uniqueKeysWithValues: (0..<size).map { ($0 * 3, 7) })
    #expect(table.count == size && table.map(\.key) == model.keys.sorted())
    let more = Set((0..<size / 2 + 5).map { _ in Int.random(in: 0..<size * 3 + 10, using: &generator) }).sorted()
    table.insert(ascending: more, value: 8)
    for key in more { model[key] = 8 }
    for _ in 0..<2_000 {
      let key = Int.random(in: 0..<size * 3 + 10, using: &generator)
      if Bool.random(using: &generator) {
        #expect(table.remove(key) == model.removeValue(forKey: key))
      } else {
        #expect(table.set(key, key) == model.updateValue(key, forKey: key))
      }
    }
    #expect(table.count == model.count && table.map(\.key) == model.keys.sorted())
    #expect(table.allSatisfy { model[$0.key] == $0.value })
  }

  /// Random sets, removals and changes beside a dictionary, with phases of growth and of shrinking.
  @Test(arguments: 1...6) func behavesLikeASortedDictionary(seed: Int) {
    var generator = SeededGenerator(seed: UInt64(seed))
    var table = OrderedTable<Int, Int>()
    var model: [Int: Int] = [:]
    var copies: [(OrderedTable<Int, Int>, [Int: Int])] = []
    let range = [20, 500, 30_000][seed % 3]
    for step in 0..<12_000 {
      let key = Int.random(in: 0..<range, using: &generator)
      let growing = step / 3_000 % 2 == 0
      switch Int.random(in: 0..<10, using: &generator) {
      case 0..<(growing ? 7 : 2):
        #expect(table.set(key, step) == model.updateValue(step, forKey: key))
      case 7:
        table.modify(key, initial: 0) { value in
          value += 1
          return value % 3 != 0
        }
        let value = (model[key] ?? 0) + 1
        model[key] = value % 3 == 0 ? nil : value
      default:
        #expect(table.remove(key) == model.removeValue(forKey: key))
      }
      #expect(table[key] == model[key])
      if step % 1_500 == 0 { copies.append((table, model)) }
    }
    copies.append((table, model))
    for (table, model) in copies {
      #expect(table.count == model.count)
      #expect(table.map(\.key) == model.keys.sorted())
      #expect(table.allSatisfy { model[$0.key] == $0.value })
      let start = Int.random(in: -1...range, using: &generator)
      #expect(table.from(start).map(\.key) == model.keys.filter { $0 >= start }.sorted())
    }
  }

  /// Sets have larger leaves.
  @Test func setsGrowAndShrink() {
    var generator = SeededGenerator(seed: 9)
    var table = OrderedTable<Int, StateReader.Nothing>()
    var model: Set<Int> = []
    for step in 0..<20_000 {
      let key = Int.random(in: 0..<4_000, using: &generator)
      if Int.random(in: 0..<10, using: &generator) < (step / 5_000 % 2 == 0 ? 8 : 2) {
        #expect((table.set(key, StateReader.Nothing()) == nil) == model.insert(key).inserted)
      } else {
        #expect((table.remove(key) != nil) == (model.remove(key) != nil))
      }
      if step % 1_000 == 0 { #expect(table.map(\.key) == model.sorted()) }
    }
    #expect(table.map(\.key) == model.sorted() && table.count == model.count)
  }

  @Test func emptiesCompletely() {
    var table = OrderedTable<Int, Int>()
    for key in 0..<5_000 { table.set(key, key) }
    for key in (0..<5_000).reversed() { table.remove(key) }
    #expect(table.isEmpty)
    guard case .leaf = table.root else {
      Issue.record("an empty table has inner nodes")
      return
    }
    #expect(Array(table).isEmpty)
  }
}

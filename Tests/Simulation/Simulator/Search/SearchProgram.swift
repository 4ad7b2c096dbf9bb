import Glibc
import Promises

/// `serai-sim search DEPTH [POLICY [NODES]]`.
/// - Returns: the exit status; nil for wrong arguments.
func runSearches(_ arguments: [String]) -> Int32? {
  let policies = SmallSetup.Policy.allCases.filter { arguments.count < 2 || arguments[1] == $0.rawValue }
  let sizes = (1...SmallSetup.mostNodes).filter { arguments.count < 3 || arguments[2] == String($0) }
  guard let depth = arguments.first.flatMap({ UInt8($0) }), arguments.count <= 3, !policies.isEmpty, !sizes.isEmpty
  else { return nil }

  var broken: Set<Rule> = []
  do {
    for setup in try sizes.flatMap({ size in try policies.map { try SmallSetup($0, nodes: size) } }) {
      let search = ExhaustiveSearch(setup, depth: Int(depth))
      broken.formUnion(search.counterexamples.keys)

      print("\(setup): \(search.stateCount) states after \(search.eventCount) events")
      for rule in Rule.allCases {
        if let history = search.counterexamples[rule] { print("  FAILURE \(rule): \(history)") }
      }
      fflush(nil)
    }
  } catch {
    print("a generated job cannot be parsed: \(error)")
    return 1
  }
  return broken.isEmpty ? 0 : 1
}

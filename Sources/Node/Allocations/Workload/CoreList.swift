internal import Codec

/// The cpuset list notation, "0-2,7" (cpuset(7), "List format").
package enum CoreList {
  /// The cores of a list, ascending; what is not a number or range is skipped.
  package static func cores(_ text: String) -> [Int] {
    var cores: Set<Int> = []
    for part in text.split(separator: ",") {
      let ends = part.split(separator: "-").compactMap { Int(trimmed($0)) }
      guard let first = ends.first, let last = ends.last, ends.count <= 2, first <= last, last < 65536 else { continue }
      cores.formUnion(first...last)
    }
    return cores.sorted()
  }

  /// The shortest list of the cores.
  package static func text(_ cores: [Int]) -> String {
    var parts: [String] = []
    var rest = Array(Set(cores)).sorted()[...]
    while let first = rest.popFirst() {
      var last = first
      while rest.first == last + 1, let next = rest.popFirst() { last = next }
      parts.append(first == last ? "\(first)" : "\(first)-\(last)")
    }
    return parts.joined(separator: ",")
  }
}

internal import Glibc
internal import Linux

/// Finds the one path of a tree that the part behind `//` names. Each component may be a pattern with `*`, `?` and `[…]`.
struct SubdirectorySearch {
  private let pattern: EntryPath
  /// Two matches are enough to refuse the pattern.
  private var matches: [EntryPath] = []
  private var isFoundLiterally: Bool

  init(_ pattern: EntryPath) {
    self.pattern = pattern
    isFoundLiterally = pattern.isEmpty
  }

  /// Whether further entries cannot change the result.
  var isSettled: Bool { isFoundLiterally }

  /// Looks at one entry. Its ancestors count too, because an archive need not list its directories.
  mutating func consider(_ path: EntryPath) {
    guard path.components.count >= pattern.components.count else { return }
    let candidate = EntryPath(components: path.components.prefix(pattern.components.count))
    if candidate == pattern { isFoundLiterally = true }
    guard matches.count < 2, !matches.contains(candidate) else { return }
    let isMatch = zip(pattern.components, candidate.components).allSatisfy { wanted, name in
      ExactPath(bytes: wanted).withPath { wanted in ExactPath(bytes: name).withPath { fnmatch(wanted, $0, 0) == 0 } }
    }
    if isMatch { matches.append(candidate) }
  }

  /// - Throws: `.refused` unless exactly one path matched.
  func result(_ what: String) throws(ArtifactError) -> EntryPath {
    if isFoundLiterally { return pattern }
    guard let first = matches.first else { throw ArtifactError(.refused, "\(what): it has no \"\(pattern)\"") }
    guard matches.count == 1 else {
      throw ArtifactError(
        .refused, "\(what): \"\(pattern)\" matches both \"\(first)\" and \"\(matches[1])\": it must match exactly one")
    }
    return first
  }
}

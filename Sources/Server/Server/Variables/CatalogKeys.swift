internal import Codec
public import Model
public import State

/// A question to the key/value store that the variables under `consul/kv` stand in for.
///
/// The item `value` of the variable `consul/kv/a/b` is the key `a/b`. Any other item `c` of it is the key `a/b/c`, which
/// gives a place to keys with characters that a variable's path cannot have, such as dots.
public struct CatalogKeys: Sendable {
  private static let root: String = "consul/kv"
  /// A variable's path has no more bytes.
  private static let longestPath: Int = 128

  private let namespace: String
  private let key: String
  private let isPrefix: Bool

  /// Asks for one key, or for all that begin with `key`.
  public init(namespace: String, key: String, isPrefix: Bool) {
    (self.namespace, self.key, self.isPrefix) = (namespace, key, isPrefix)
  }

  /// The changes that can alter the answer.
  public var watchKeys: [WatchKey] {
    enclosingPaths.map { .variable(variableKey($0)) }
      + (isPrefix ? [.variables(withPrefix: variableKey(Self.root + "/" + key))] : [])
  }

  /// The root and each path from there down to the key.
  private var enclosingPaths: [String] {
    var paths = [Self.root]
    for segment in key.split(atASCII: "/", omittingEmptySubsequences: false) {
      let path = (paths.last ?? "") + "/" + segment
      guard !segment.isEmpty, path.utf8.count <= Self.longestPath else { break }
      paths.append(path)
    }
    return paths
  }

  /// The paths of the variables that may hold an answer, each after those above it.
  func paths(in state: StateReader) -> [String] {
    let enclosing = enclosingPaths.filter { state.variables[VariableKey(namespace, $0)] != nil }
    guard isPrefix else { return enclosing }
    let prefix = Self.root + "/" + key
    let below = state.variables.from(VariableKey(namespace, prefix)).prefix {
      $0.key.namespace == namespace && $0.key.path.utf8.starts(with: prefix.utf8)
    }
    return enclosing + below.map(\.key.path).filter { !enclosing.contains($0) }
  }

  /// The answer, sorted by key. Of two variables with the same key, the later one wins.
  func entries(of variables: [Variable]) -> [CatalogEntry] {
    var found: [Name: CatalogEntry] = [:]
    for variable in variables {
      let folder = String(variable.path.dropFirst(Self.root.count + 1))
      for item in variable.items.entries {
        var entry = CatalogEntry()
        entry.key = folder.isEmpty ? item.key : item.key == "value" ? folder : folder + "/" + item.key
        guard isPrefix ? entry.key.utf8.starts(with: key.utf8) : Name(entry.key) == Name(key) else { continue }
        (entry.value, entry.createIndex, entry.modifyIndex) = (item.value, variable.createIndex, variable.modifyIndex)
        found[Name(entry.key)] = entry
      }
    }
    return found.sorted { $0.key < $1.key }.map(\.value)
  }

  fileprivate func variableKey(_ path: String) -> VariableKey { VariableKey(namespace, path) }
}

extension VariableEndpoints {
  /// Reads keys from the variables.
  /// - Parameter isReadable: whether the caller may read the variable with this path.
  public func entries(
    _ keys: CatalogKeys, in state: StateReader, isReadable: (String) -> Bool = { _ in true }
  ) async throws(ServerError) -> [CatalogEntry] {
    var variables: [Variable] = []
    for path in keys.paths(in: state) where isReadable(path) {
      if let variable = try await variable(keys.variableKey(path), in: state) { variables.append(variable) }
    }
    return keys.entries(of: variables)
  }
}

internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Keeps secrets out of what the logs repeat of one request. Callers put them where an accessor, an id or a name belongs.
///
/// A secret is a UUID, as ids are. One that the agent knows is replaced. Where a UUID may be a secret that the agent does not
/// know, only its first eight characters are kept, which is how commands show ids. A JSON Web Token loses its signature.
struct SecretFilter {
  /// What an agent knows of secrets.
  struct Source: Sendable {
    var server: Server?
    var enforcesACLs: Bool = false
  }

  private static let replacement: String = "<redacted>"
  private static let identifierBytes: Int = 36
  /// That of HS256, in base64.
  private static let shortestSignature: Int = 43

  private let state: StateReader?
  private let bearer: Identifier?
  /// Whether the request may hold a secret that is not in `state`.
  private let mayMissSecrets: Bool
  /// Whether what the request names has been found, or made.
  private let namesExist: Bool

  /// - Parameter isComplete: whether the outcome has its status.
  init(_ outcome: RequestOutcome, isComplete: Bool, _ source: Source) {
    state = source.server?.reader
    bearer = source.enforcesACLs ? Identifier(outcome.request.bearer) : nil
    // The token of another region, or of another cluster, is most likely given where an accessor belongs.
    let path: ArraySlice<String> = outcome.request.target.segments.drop(while: \.isEmpty)
    let takesAccessor: Bool = ["token", "tokens", "can"].contains { path.starts(with: ["v1", "acl", $0]) }
    mayMissSecrets =
      takesAccessor || source.server.map { outcome.wasHandedOn && !$0.otherRegions.isEmpty } ?? true
    // A client records the receipt only of what it answers itself.
    namesExist = isComplete ? outcome.error == nil && outcome.status.rawValue < 300 : source.server == nil
  }

  /// For the path, and for the names of what the request acts on.
  func name(_ text: String) -> String { filtered(text, shortens: mayMissSecrets && !namesExist) }

  /// For what the servers have stored.
  func stored(_ text: String) -> String { filtered(text, shortens: false) }

  /// For anything else.
  func text(_ text: String) -> String { filtered(text, shortens: mayMissSecrets) }

  private func filtered(_ text: String, shortens: Bool) -> String {
    guard text.utf8.count >= Self.identifierBytes else { return text }
    var result: [UInt8] = []
    var rest: ArraySlice<UInt8> = Self.withoutSignatures(Array(text.utf8))[...]
    while let byte = rest.first {
      guard let id = Self.identifier(beginning: rest) else {
        result.append(byte)
        rest.removeFirst()
        continue
      }
      if isSecret(id) {
        result += Self.replacement.utf8
      } else if shortens, state?.aclTokens[id] == nil {
        result += rest.prefix(8) + "...".utf8
      } else {
        result += rest.prefix(Self.identifierBytes)
      }
      rest.removeFirst(Self.identifierBytes)
    }
    return String(decoding: result, as: UTF8.self)
  }

  private func isSecret(_ id: Identifier) -> Bool {
    guard let state else { return bearer == id }
    return state.aclToken(withSecret: id) != nil
      || state.oneTimeTokens.contains { $0.value.value.secretID.isSameSecret(as: id) }
  }

  private static func identifier(beginning bytes: ArraySlice<UInt8>) -> Identifier? {
    guard bytes.count >= identifierBytes, bytes[bytes.startIndex + 8] == UInt8(ascii: "-") else { return nil }
    return Identifier(String(decoding: bytes.prefix(identifierBytes), as: UTF8.self))
  }

  /// A token's header and claims are JSON objects, so both begin with `eyJ`.
  private static func withoutSignatures(_ bytes: [UInt8]) -> [UInt8] {
    let dot: UInt8 = UInt8(ascii: ".")
    var parts: [ArraySlice<UInt8>] = bytes.split(separator: dot, omittingEmptySubsequences: false)
    for index in parts.indices.dropFirst(2) where parts[index - 1].starts(with: "eyJ".utf8) {
      let signature: Int = parts[index].prefix(while: isBase64URL).count
      if signature >= shortestSignature { parts[index] = Array(replacement.utf8) + parts[index].dropFirst(signature) }
    }
    return Array(parts.joined(separator: [dot]))
  }

  private static func isBase64URL(_ byte: UInt8) -> Bool {
    (0x30...0x39).contains(byte) || (0x61...0x7A).contains(byte | 0x20) || "-_".utf8.contains(byte)
  }
}

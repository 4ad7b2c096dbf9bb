internal import Codec
internal import HTTP

/// What a template or a `secret` block wants from Vault.
public struct SecretRequest: Sendable, Hashable {
  /// What is done at the path.
  public enum Operation: Sendable, Hashable {
    case read
    case list
    /// With these arguments.
    case write([String: String])
  }

  /// What is done at the path.
  public let operation: Operation
  /// As the job has it. It may end in a query such as `?version=2`, and may leave out the `data/` of KV version 2.
  public let path: String

  /// A request.
  public init(_ operation: Operation, _ path: String) { (self.operation, self.path) = (operation, path) }

  /// The same text for equal requests, in every process. It holds the arguments, so it is not for messages.
  public var key: String {
    guard case .write(let arguments) = operation else { return "\(operation == .list ? "list" : "read") \(path)" }
    return "write " + JSON.text([path] + arguments.sorted { $0.key < $1.key }.flatMap { [$0.key, $0.value] })
  }
}

/// The mount of a key-value engine.
public struct KVMount: Sendable, Equatable {
  /// With a slash at its end.
  let path: String
  /// Whether it is of version 2, which has a secret's values under `data`.
  public let isVersioned: Bool

  /// The API's path for one that may leave out the segment that version 2 has behind the mount.
  func resolve(_ given: String, isList: Bool) -> String {
    guard isVersioned, (given + "/").hasPrefix(path) else { return given }
    let rest = given.dropFirst(path.count)
    let isComplete =
      isList ? (rest + "/").hasPrefix("metadata/") : ["data/", "metadata/", "subkeys/"].contains { rest.hasPrefix($0) }
    return isComplete ? given : path + (isList ? "metadata/" : "data/") + rest
  }
}

extension VaultClient {
  /// Reads, lists or writes.
  /// - Returns: no response if there is no such secret, and a mount if the path is in a key-value engine.
  public func fetch(
    _ wanted: SecretRequest, token: String, namespace: String
  ) async throws(VaultError) -> (response: VaultResponse?, mount: KVMount?) {
    let (text, parameters) = wanted.path.cut(atFirst: "?") ?? (wanted.path, "")
    let path = text.split(atASCII: "/", omittingEmptySubsequences: true).joined(separator: "/")
    let mount = try await mount(of: path, token: token, namespace: namespace)
    var request = VaultRequest(
      .get, mount?.resolve(path, isList: wanted.operation == .list) ?? path, token: token, namespace: namespace)
    guard let query = try? HTTPQuery(parsing: parameters[...]) else {
      throw VaultError("\(request): what follows the question mark is no query", status: 400)
    }
    request.query = query
    switch wanted.operation {
    case .read: break
    case .list: request.query.items.append(HTTPQuery.Item(name: "list", value: "true"))
    case .write(let arguments):
      var body = JSONObject()
      for (name, value) in arguments { body[name] = .string(value) }
      (request.method, request.body) = (.put, mount?.isVersioned == true ? ["data": .object(body)] : body)
    }
    let response: VaultResponse? = try await send(request)
    let isVersioned: Bool = mount.map { $0.isVersioned && request.path.hasPrefix($0.path + "data/") } ?? false
    guard response?.answers(wanted.operation, isVersioned: isVersioned) != false else {
      throw VaultError("\(request) gave an answer without data: check the path, and what stands between here and Vault")
    }
    return (response, mount)
  }

  /// Any token that has some right in a mount may ask for its type.
  private func mount(of path: String, token: String, namespace: String) async throws(VaultError) -> KVMount? {
    let data: JSONObject?
    do throws(VaultError) {
      data = try await send(VaultRequest(.get, "sys/internal/ui/mounts/" + path, token: token, namespace: namespace))?
        .data
    } catch {
      // The request itself gets the better error.
      if error.isRefusal { return nil }
      throw error
    }
    guard let data, ["kv", "generic"].contains(data["type"]?.stringValue), let mount = data["path"]?.stringValue else {
      return nil
    }
    // A path may begin with a child namespace, which the answer leaves out.
    let end = ("/" + path + "/").firstRange(of: "/" + mount).map { ("/" + path + "/")[..<$0.upperBound].dropFirst() }
    return KVMount(path: end.map(String.init) ?? mount, isVersioned: data["options"]?["version"] == "2")
  }
}

extension VaultResponse {
  /// Whether it holds what was asked for. An answer without data would be rendered as empty values.
  fileprivate func answers(_ operation: SecretRequest.Operation, isVersioned: Bool) -> Bool {
    if token != nil || json["wrap_info"]?.objectValue != nil { return true }
    switch operation {
    case .read: return isVersioned ? data["data"]?.objectValue != nil : !data.members.isEmpty
    case .list: return data["keys"]?.arrayValue != nil
    // A write that makes nothing is answered with 204, or with warnings.
    case .write: return !data.members.isEmpty || isNoContent || json["warnings"]?.arrayValue?.isEmpty == false
    }
  }
}

internal import BaseEncoding
internal import Codec
internal import Linux

/// What proves to a registry who is pulling.
public struct RegistryCredentials: Hashable, Sendable {
  /// The user name.
  public var username: String
  /// A password or an access token.
  public var password: String
  /// An OAuth 2 refresh token, as `docker login` stores for some registries.
  public var identityToken: String
  /// A bearer token that is sent to the registry as it is.
  var registryToken: String = ""

  /// A user name with a password, or an identity token.
  public init(username: String = "", password: String = "", identityToken: String = "") {
    self.username = username
    self.password = password
    self.identityToken = identityToken
  }

  var isEmpty: Bool { self == RegistryCredentials() }

  var basicAuthorization: String { "Basic " + Base64.text(Array("\(username):\(password)".utf8)) }
}

/// The credentials that the operator gave a node, which all its jobs may use. Read anew for each pull. Blocks.
struct NodeCredentials {
  private let file: JSONValue
  private let helper: String?

  init(file: JSONValue, helper: String?) {
    self.file = file
    self.helper = helper
  }

  init(_ settings: ImageStoreSettings) throws(ImageError) {
    helper = settings.authHelper
    guard let path = settings.authConfigFile, !path.isEmpty else {
      file = .null
      return
    }
    let bytes: [UInt8]
    do { bytes = try Files.read(path) } catch { throw ImageError(.denied, "read the node's credentials: \(error)") }
    // Docker takes an empty file for one without credentials.
    do { file = bytes.allSatisfy { $0 <= 0x20 } ? .null : try JSON.decode(JSONValue.self, from: bytes) } catch {
      // The parser's message could quote a secret.
      let cause: String? =
        TextEncoding.wideEncodingProblem(bytes) ?? TextEncoding.lookalike(in: bytes, at: error.offset)
      let place: String = TextEncoding.place(in: bytes, at: error.offset) + (cause.map { ": " + $0 } ?? "")
      throw ImageError(.denied, "the node's credentials in \(path) are not valid JSON at \(place)")
    }
  }

  /// Whether anything is configured for a repository, without running a helper.
  func covers(_ endpoint: RegistryEndpoint) -> Bool { entry(for: endpoint) != nil || !helpers(for: endpoint).isEmpty }

  /// The registry's own helper comes first, then the file's entry, the file's default helper and the node's helper.
  func credentials(for endpoint: RegistryEndpoint) throws(ImageError) -> RegistryCredentials? {
    let server = endpoint.registry == ImageReference.dockerHub ? "https://index.docker.io/v1/" : endpoint.registry
    if ownHelper(for: endpoint) == nil, let stored = try stored(for: endpoint) { return stored }
    for helper in helpers(for: endpoint) {
      if let found = try CredentialHelper.credentials(from: helper, for: server) { return found }
    }
    return try stored(for: endpoint)
  }

  private func stored(for endpoint: RegistryEndpoint) throws(ImageError) -> RegistryCredentials? {
    guard let entry = entry(for: endpoint) else { return nil }
    func text(_ key: String) -> String { entry[anyCase: key]?.stringValue ?? "" }
    var found = RegistryCredentials(
      username: text("username"), password: text("password"), identityToken: text("identitytoken"))
    found.registryToken = text("registrytoken")
    if !text("auth").isEmpty {
      let pair = String(decoding: (try? Base64.decode(text("auth").utf8)) ?? [], as: UTF8.self)
        .byteSplit(":", maxSplits: 1)
      guard pair.count == 2 else {
        throw ImageError(.denied, "the node's \"auth\" for \(endpoint.registry) is not the base 64 of user:password")
      }
      (found.username, found.password) = (pair[0], pair[1])
    }
    return found.isEmpty ? nil : found
  }

  /// The entry with the longest key that is a prefix of the repository. Podman's files have keys with paths.
  private func entry(for endpoint: RegistryEndpoint) -> JSONValue? {
    let wanted = [endpoint.registry] + endpoint.repository.byteSplit("/")
    // The older `.dockercfg` has the entries at the top.
    let entries = (file[anyCase: "auths"] ?? file).objectValue?.members ?? []
    return entries.filter { wanted.starts(with: Self.scope(of: $0.key)) }
      .max { Self.scope(of: $0.key).count < Self.scope(of: $1.key).count }?.value
  }

  private func ownHelper(for endpoint: RegistryEndpoint) -> String? {
    file[anyCase: "credHelpers"]?.objectValue?.members.first { Self.scope(of: $0.key) == [endpoint.registry] }?.value
      .stringValue
  }

  private func helpers(for endpoint: RegistryEndpoint) -> [String] {
    [ownHelper(for: endpoint) ?? file[anyCase: "credsStore"]?.stringValue, helper].compactMap { $0 }.filter {
      !$0.isEmpty
    }
  }

  /// A key's registry and path. The path of a URL, as in `https://index.docker.io/v1/`, means nothing.
  private static func scope(of key: String) -> [String] {
    let url = key.after("https://") ?? key.after("http://")
    let parts = (url ?? key).byteSplit("/")
    return [ImageReference.canonicalRegistry(parts[0])] + (url == nil ? parts.dropFirst().filter { !$0.isEmpty } : [])
  }
}

internal import ClientConfig
internal import Codec
internal import TemplateEngine
internal import Templates
internal import VaultAPI
internal import Workload

/// Answers `secret`, `secrets` and `pkiCert` with a task's token.
struct VaultTemplateSource: TemplateSource {
  private struct Query: TemplateQuery {
    let session: VaultSession
    let wanted: VaultSession.Wanted

    /// Tasks share nothing, because their tokens have different rights.
    var key: String { "vault/\(session.name)/\(wanted.round)/\(wanted.request.key)" }
    var system: String { "Vault" }
    var subject: String? {
      switch wanted.request.operation {
      case .read: "Vault secret \"\(wanted.request.path)\""
      case .list: "the Vault secrets below \"\(wanted.request.path)\""
      case .write: nil
      }
    }
    var retry: KeyPath<TemplateSettings, TemplateSettings.Retry> { \.vaultRetry }

    func fetch(after previous: VaultGrant?, waits: Bool) async throws(TemplateSourceError) -> VaultGrant {
      do throws(VaultError) { return try await session.secret(wanted, after: previous, waits: waits) } catch {
        throw TemplateSourceError(error.description, retryAfter: error.retryAfter)
      }
    }
  }

  /// Nil for a task without a `vault` block.
  private let session: VaultSession?
  private let round: Int
  private let defaultLease: Nanoseconds?

  init(_ session: VaultSession?, settings: TemplateSettings) {
    (self.session, round, defaultLease) = (session, session?.state.round ?? 0, settings.vaultDefaultLease)
  }

  func query(for dependency: TemplateDependency) throws(ClientError) -> (any TemplateQuery)? {
    guard ["secret", "secrets", "pkiCert"].contains(dependency.function) else { return nil }
    let request = try Self.request(dependency)
    guard let session else {
      throw ClientError(.invalid, "\(dependency.function) needs a vault block in the task, its group or its job")
    }
    return Query(
      session: session, wanted: VaultSession.Wanted(request: request, round: round, defaultLease: defaultLease))
  }

  static func request(_ dependency: TemplateDependency) throws(ClientError) -> SecretRequest {
    guard let path = dependency.arguments.first?.description, path.contains(where: { $0 != "/" }) else {
      throw ClientError(.invalid, "\(dependency.function) needs a path")
    }
    if dependency.function == "secrets" { return SecretRequest(.list, path) }
    if dependency.function == "secret", dependency.arguments.count == 1 { return SecretRequest(.read, path) }
    var arguments: [String: String] = [:]
    // An empty argument asks for a write that has none.
    for (index, argument) in dependency.arguments.enumerated().dropFirst() where !argument.isEmpty {
      guard let (name, value) = argument.description.cut(atFirst: "=") else {
        throw ClientError(.invalid, "\(dependency.function) \"\(path)\": argument \(index + 1) is not \"name=value\"")
      }
      arguments[trimmed(name[...])] = trimmed(value[...])
    }
    return SecretRequest(.write(arguments), path)
  }
}

internal import Codec
internal import Glibc
internal import Linux

/// Runs `docker-credential-NAME get`, which reads a server's name and prints its credentials as JSON. Blocks.
enum CredentialHelper {
  /// Nil when the helper has none for the server.
  static func credentials(from name: String, for server: String) throws(ImageError) -> RegistryCredentials? {
    let program = "docker-credential-\(name)"
    let result: ProgramResult
    do {
      result = try run(program, input: server)
    } catch {
      throw ImageError(.denied, "run the credential helper \(program): \(error)")
    }
    guard result.status.exitCode == 0 else {
      let text = String(decoding: result.output + result.errors, as: UTF8.self)
      if text.hasPrefix("credentials not found") { return nil }
      throw ImageError(.denied, "the credential helper \(program) failed for \(server): \(printable(text))")
    }
    guard let json = try? JSON.decode(JSONValue.self, from: result.output),
      let secret = json[anyCase: "Secret"]?.stringValue
    else { throw ImageError(.denied, "the credential helper \(program) did not print JSON with Username and Secret") }
    let user = json[anyCase: "Username"]?.stringValue ?? ""
    let found =
      user == "<token>" ? RegistryCredentials(identityToken: secret) : .init(username: user, password: secret)
    return found.isEmpty ? nil : found
  }

  private static func run(_ program: String, input text: String) throws -> ProgramResult {
    let environment = try Files.readText("/proc/self/environ").byteSplit("\0").filter { !$0.isEmpty }
    let search = environment.lazy.compactMap { $0.after("PATH=") }.first ?? "/usr/local/bin:/usr/bin:/bin"
    let candidates = search.byteSplit(":").filter(\.isAbsolutePath).map { "\($0)/\(program)" }
    guard let path = candidates.first(where: { access($0, X_OK) == 0 }) else {
      throw ImageError(.denied, "it is not in the agent's PATH")
    }
    let request = SpawnRequest(path: path, arguments: [program, "get"], environment: environment)
    return try request.run(input: Array(text.utf8), timeout: .seconds(30))
  }
}

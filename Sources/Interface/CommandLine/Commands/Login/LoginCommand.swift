internal import Codec
internal import Glibc
internal import HTTP
internal import Linux
internal import Model

let login = Command(
  path: ["login"], summary: "Exchange an identity from another system for an ACL token",
  details: """
    With an OIDC method, the command opens the provider's page in a browser and
    waits for it to come back. With a JWT method, give the JWT with -login-token.
    The new token is printed and not stored. To use it in this shell:

      export NOMAD_TOKEN=$(serai login -t '{{.SecretID}}')
    """,
  flags: [
    .value("method", "name", "The auth method. Default: the one that is marked as the default."),
    .value("type", "type", "Without -method: choose among the methods of this type, OIDC or JWT."),
    .value("login-token", "jwt", "The JWT for a JWT method: itself, @<file>, or \"-\" for standard input."),
    .value("oidc-callback-addr", "host:port", "Where to wait for the browser. Default: localhost:4649."),
    .bool("no-browser", "Only print the provider's URL."),
  ] + readFlags
) { invocation in
  // The token that is being replaced has usually expired.
  var settings: ConnectionSettings = invocation.settings
  settings.token = nil
  let client = APIClient(settings: settings)
  let method: AuthMethodListStub = try chosenMethod(
    invocation.parsed.value("method"), ofType: invocation.parsed.value("type"), client)
  let answer: JSONValue
  do {
    answer =
      method.type == "OIDC"
      ? try logInByBrowser(method.name, client, invocation) : try logInByJWT(method.name, client, invocation)
  } catch let error as APIError {
    throw CommandFailure("Error performing login: \(error.text) (\(error.status))")
  }
  guard answer["SecretID"]?.stringValue?.isEmpty == false else {
    throw CommandFailure("Error performing login: the answer has no token; is the address an agent's?")
  }
  if try invocation.printedRaw(value: answer) { return 0 }
  invocation.terminal.print("Successfully logged in via \(method.type) and \(method.name)\n")
  invocation.terminal.print(tokenText(try JSON.decode(ACLToken.self, from: JSON.encode(answer))))
  return 0
}

private func chosenMethod(_ name: String?, ofType type: String?, _ client: APIClient) throws -> AuthMethodListStub {
  let methods: [AuthMethodListStub] = try client.get("/v1/acl/auth-methods")
  if name == nil, let type {
    let fitting: [AuthMethodListStub] = methods.filter { $0.type == type.uppercased() }
    if let found = fitting.count == 1 ? fitting.first : fitting.first(where: \.isDefault) { return found }
    throw CommandFailure("\(fitting.count) auth methods have the type \"\(type)\": name one with -method")
  }
  if let found = methods.first(where: { name == nil ? $0.isDefault : $0.name == name }) { return found }
  guard !methods.isEmpty else {
    throw CommandFailure("this cluster has no auth method: `serai acl auth-method create -help` shows how to make one")
  }
  let problem: String = name.map { "there is no auth method \"\($0)\"" } ?? "no auth method is the default"
  throw CommandFailure("\(problem): give -method with one of \(methods.map(\.name).joined(separator: ", "))")
}

private func logInByJWT(_ method: String, _ client: APIClient, _ invocation: Invocation) throws -> JSONValue {
  guard let given = invocation.parsed.value("login-token") else {
    throw UsageError("auth method \"\(method)\" needs a JWT: give it with -login-token")
  }
  let path: String? = given == "-" ? given : given.hasPrefix("@") ? String(given.dropFirst()) : nil
  var request = LoginRequest()
  request.authMethodName = method
  request.loginToken = try path.map { try LocalFile.text($0, limit: 1 << 20) } ?? given
  request.loginToken.removeAll(where: \.isWhitespace)
  return try client.put("/v1/acl/login", body: request)
}

private func logInByBrowser(_ method: String, _ client: APIClient, _ invocation: Invocation) throws -> JSONValue {
  guard invocation.parsed.value("login-token") == nil else {
    throw UsageError("auth method \"\(method)\" logs in by browser: leave -login-token out, or name a JWT method")
  }
  let callback = try OIDCCallback(address: invocation.parsed.value("oidc-callback-addr") ?? "localhost:4649")
  var random = SystemRandomNumberGenerator()
  var request = OIDCRequest()
  (request.authMethodName, request.redirectURI) = (method, callback.redirectURI)
  request.clientNonce = "\(Identifier(using: &random))"
  let url: String = (try client.put("/v1/acl/oidc/auth-url", body: request) as OIDCAuthURLResponse).authURL
  guard url.hasPrefix("https://") || url.hasPrefix("http://"), let query = url.cut(atFirst: "?")?.after,
    let state = try HTTPQuery(parsing: query[...])["state"]
  else { throw CommandFailure("the server answered with something other than the URL of a login page") }
  return try callback.wait(forState: state) {
    // On standard error, so that -json and -t print the token alone.
    invocation.terminal.write(
      "Complete the login in your browser:\n\n  \(Printed(url).text)\n\n", to: STDERR_FILENO)
    if !invocation.has("no-browser") { openBrowser(url, environment: invocation.environment) }
  } complete: { redirect in
    if let error = redirect["error"] {
      let detail: String = redirect["error_description"].map { ": \($0)" } ?? ""
      throw CommandFailure("Error performing login: the provider answered \(error)\(detail)")
    }
    (request.state, request.code, request.issuer) = (state, redirect["code"] ?? "", redirect["iss"] ?? "")
    return try client.put("/v1/acl/oidc/complete-auth", body: request)
  }
}

/// Starts `$BROWSER` or xdg-open(1). Where there is neither, the user opens the printed URL.
private func openBrowser(_ url: String, environment: [String: String]) {
  let program: String = environment["BROWSER"].flatMap { $0.isEmpty ? nil : $0 } ?? "xdg-open"
  var request = SpawnRequest(
    path: "/usr/bin/env", arguments: ["env", program, url],
    environment: environment.filter { $0.key != "NOMAD_TOKEN" }.map { "\($0.key)=\($0.value)" })
  request.newSession = true
  _ = try? request.start()
}

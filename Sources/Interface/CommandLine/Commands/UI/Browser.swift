internal import Glibc
internal import Linux

/// The user's web browser.
enum Browser {
  /// Starts it on a URL and does not wait for it.
  /// - Parameter shown: what an error calls a URL that must not be printed.
  static func open(_ url: String, environment: [String: String], shown: String? = nil) throws(CommandFailure) {
    let names: [String] = (environment["BROWSER"] ?? "").split(separator: ":").map(String.init) + ["xdg-open"]
    guard let program = LocalFile.program(among: names, environment: environment) else {
      throw CommandFailure("Found no browser: install xdg-open or set BROWSER, or open \(shown ?? url) yourself")
    }
    var request = SpawnRequest(
      path: program, arguments: [program, url], environment: environment.map { "\($0.key)=\($0.value)" })
    request.newSession = true
    do { _ = try request.start() } catch { throw CommandFailure("Failed to start the browser: \(error)") }
  }
}

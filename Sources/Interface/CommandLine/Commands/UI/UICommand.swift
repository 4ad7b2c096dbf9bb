internal import Codec

let openUI = Command(
  path: ["ui"], arguments: "[identifier]", summary: "Open the web UI",
  details: """
    With the ID or ID prefix of a job, allocation, node or evaluation, opens its
    page. The browser is the program in BROWSER, or xdg-open.
    """,
  flags: [
    .bool("authenticate", "Sign the browser in with a one-time token that stands for your ACL token."),
    .bool("show-url", "Print the URL instead of opening it."),
  ], completes: .jobs
) { invocation in
  try invocation.expectArguments(0...1)
  let page: WebPage = try invocation.arguments.first.map { try WebPage(identifier: $0, invocation) } ?? .overview
  var query: [String: String] = [:]
  if invocation.has("authenticate") {
    let answer: JSONValue = try invocation.client.put("/v1/acl/token/onetime", body: JSONObject())
    guard let secret = answer["OneTimeToken"]?["OneTimeSecretID"]?.stringValue else {
      throw CommandFailure("The agent returned no one-time token. Sign in on the page instead")
    }
    query["ott"] = secret
  }
  let url: String = try page.url(invocation, query: query)
  if invocation.has("show-url") {
    invocation.terminal.print("URL for web UI: \(url)")
    return 0
  }
  invocation.terminal.print("Opening URL \"\(url)\"")
  try Browser.open(url, environment: invocation.environment)
  return 0
}

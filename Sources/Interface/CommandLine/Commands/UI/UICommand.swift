internal import Codec
internal import HTTP

let openUI = Command(
  path: ["ui"], arguments: "[identifier]", summary: "Open the web UI",
  details: """
    With the ID or ID prefix of a job, allocation, node or evaluation, opens its
    page. The browser is the program in BROWSER, or xdg-open.

    Where a browser cannot connect by itself, for lack of a certificate or because
    the agent is on a Unix socket, the command serves the UI on 127.0.0.1 until it
    is interrupted, signed in as you. Only a browser with the printed URL is let
    in, also through an SSH port forward.
    """,
  flags: [
    .bool("authenticate", "Sign the browser in with a one-time token that stands for your ACL token."),
    .value("port", "number", "The proxy's port. Implies -proxy. Default: any free one."),
    .bool("proxy", "Always serve the UI through the local proxy; with -proxy=false, never."),
    .bool(
      "show-url", "Print the URL instead of opening it. Into a pipe or a file, start no proxy without -proxy or -port."),
  ], completes: .jobs
) { invocation in
  try invocation.expectArguments(0...1)
  let page: WebPage = try invocation.arguments.first.map { try WebPage(identifier: $0, invocation) } ?? .overview
  let (port, wish): (String?, String?) = (invocation.parsed.value("port"), invocation.parsed.value("proxy"))
  if port != nil, wish == "false" { throw UsageError("-port is the proxy's: leave out -proxy=false") }
  // `url=$(serai ui -show-url)` waits for the command's end.
  let isCaptured: Bool = invocation.has("show-url") && !invocation.terminal.isScreen
  if try port != nil || wish == "true" || wish == nil && !isCaptured && WebPage.needsProxy(invocation) {
    guard let number = UInt16(port ?? "0") else { throw UsageError("-port is a number from 0 to 65535") }
    try UIProxy.start(page, invocation, port: number, showsOnly: invocation.has("show-url"))
    return 0
  }
  var query: [String: String] = [:]
  if invocation.has("authenticate") {
    let answer: JSONValue = try invocation.client.put("/v1/acl/token/onetime", body: JSONObject())
    guard let secret = answer["OneTimeToken"]?["OneTimeSecretID"]?.stringValue else {
      throw CommandFailure("The agent returned no one-time token. Sign in on the page instead")
    }
    query["ott"] = secret
  }
  // An agent behind the operator's socket runs, and its TCP port may speak TLS. Others are not asked: the URL is printed also
  // while they are down.
  let isOnSocket: Bool =
    invocation.client.operatorSocket(for: try HTTPAddress(parsing: invocation.client.address)) != nil
  let settings: JSONValue = (isOnSocket ? try? invocation.client.get("/ui/settings.json") : nil) ?? .null
  var url: String = try page.url(invocation, query: query)
  if settings["HasTLS"] == true, url.hasPrefix("http:") { url = "https" + url.dropFirst("http".count) }
  if invocation.has("show-url") {
    invocation.terminal.print("URL for web UI: \(url)")
    if wish == nil, isCaptured, try WebPage.needsProxy(invocation, settings: settings) {
      invocation.terminal.write(
        "A browser may not be able to connect to this agent by itself. Add -proxy to serve the UI on 127.0.0.1.\n",
        to: 2)
    }
    return 0
  }
  invocation.terminal.print("Opening URL \"\(url)\"")
  try Browser.open(url, environment: invocation.environment)
  return 0
}

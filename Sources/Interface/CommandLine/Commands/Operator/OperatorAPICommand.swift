internal import Codec
internal import HTTP

let operatorAPI = Command(
  path: ["operator", "api"], arguments: "<path>", summary: "Send a request to the HTTP API and print the response",
  details: """
    The path may omit /v1 and may include a query. The address, token, region and
    namespace come from the flags and the environment. A whole URL sets the address.
    """,
  flags: [
    .value("X", "method", "GET, PUT, POST or DELETE. Default: GET, or POST with a body."),
    .value("d", "text", "The request body, or \"-\" for standard input."),
    .repeated("H", "name:value", "A request header. May be repeated."),
    .value("filter", "expression", "Filter a list with this expression."),
    .bool("dryrun", "Print the request instead of sending it."),
    .bool("verbose", "Also print the response's status and headers."),
  ]
) { invocation in
  let body = try invocation.parsed.value("d").map { text in text == "-" ? try LocalFile.read("-") : Array(text.utf8) }
  let name = (invocation.parsed.value("X") ?? (body == nil ? "GET" : "POST")).uppercased()
  guard ["GET", "HEAD", "PUT", "POST", "DELETE"].contains(name) else {
    throw UsageError("-X is GET, HEAD, PUT, POST or DELETE, not \"\(name)\"")
  }
  let method = HTTPMethod(rawValue: name)
  var headers: [(String, String)] = []
  for text in invocation.parsed.all("H") {
    guard let (name, value) = text.cut(atFirst: ":") else { throw UsageError("-H takes name:value, not \"\(text)\"") }
    headers.append((name, String(value.drop { $0 == " " })))
  }
  var path = try invocation.onlyArgument()
  var settings = invocation.settings
  if let scheme = ["http://", "https://"].first(where: path.hasPrefix) {
    settings.address = scheme + path.dropFirst(scheme.count).prefix { $0 != "/" }
    settings.agents = nil
    path = String(path.dropFirst(settings.address.count))
  }
  let client = APIClient(settings: settings)

  if !path.hasPrefix("/") { path = "/" + path }
  if path != "/v1", !path.hasPrefix("/v1/"), !path.hasPrefix("/.well-known/") { path = "/v1" + path }
  let query = invocation.parsed.value("filter").map { ["filter": $0] } ?? [:]
  let terminal = invocation.terminal
  if invocation.has("dryrun") {
    terminal.print("\(method) \(try client.url(path, query))")
    for (name, value) in headers { terminal.print("\(name): \(value)") }
    if let body { terminal.write("\n" + String(decoding: body, as: UTF8.self) + "\n") }
    return 0
  }
  var last: UInt8?
  let status: HTTPStatus = try client.exchange(method, path, query, headers: headers, body: body) { head in
    guard invocation.has("verbose") else { return }
    terminal.print("HTTP \(head.status)")
    for field in head.headers { terminal.print("\(field.name): \(field.value)") }
    terminal.print("")
  } onChunk: { chunk in
    terminal.write(bytes: chunk)
    last = chunk.last ?? last
  }
  if let last, last != 0x0A { terminal.print("") }
  return status.isSuccess ? 0 : 1
}

let operatorMetrics = Command(
  path: ["operator", "metrics"], summary: "Show the agent's metrics",
  flags: readFlags + [
    .value("format", "name", "Output format: prometheus. Default: JSON.", completion: .oneOf(["prometheus"])),
    .bool("pretty", "Indent the JSON."),
  ]
) { invocation in
  var query: [String: String] = [:]
  if let format = invocation.parsed.value("format") { query["format"] = format }
  if invocation.has("pretty") { query["pretty"] = "true" }
  let bytes = try invocation.client.raw("/v1/metrics", query)
  if try query["format"] == nil && invocation.printedRaw(bytes) { return 0 }
  invocation.terminal.write(bytes: bytes)
  if let last = bytes.last, last != 0x0A { invocation.terminal.print("") }
  return 0
}

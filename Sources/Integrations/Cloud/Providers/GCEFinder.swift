internal import Codec
internal import HTTP
internal import RegularExpression

/// `provider=gce`: Compute Engine instances with a network tag or a label.
struct GCEFinder: ServerFinder {
  private let api: AuthorizedAPI
  private let credentials: GoogleCredentials
  private let endpoint: String
  private let project: String?
  private let tag: String?
  private let label: (key: String, value: String)?
  private var zones: Pattern?

  private static let stopped: Set<String> = ["STOPPING", "STOPPED", "SUSPENDING", "SUSPENDED", "TERMINATED"]

  init(_ options: inout JoinOptions, _ environment: CloudEnvironment) throws(CloudError) {
    (project, tag) = (options.take("project_name"), options.take("tag_value"))
    label = try options.take("label_key", "label_value")
    guard tag != nil || label != nil else { throw CloudError("tag_value, or label_key and label_value, are required") }
    endpoint = try options.takeURL("endpoint") ?? "https://compute.googleapis.com"
    let credentials: GoogleCredentials = GoogleCredentials(file: options.take("credentials_file"), environment)
    self.credentials = credentials
    api = AuthorizedAPI { client throws(CloudError) in try await credentials.login(client) }
    guard let pattern = options.take("zone_pattern") else { return }
    do {
      zones = try Pattern("^(?:\(Pattern(pattern).text))$")
    } catch {
      throw CloudError("zone_pattern is no regular expression: \(error)")
    }
  }

  func find() async throws(CloudError) -> [String] {
    let project: String = if let project { project } else { try await credentials.project() }
    let url: String =
      "\(endpoint)/compute/v1/projects/\(percentEncoded(project))/aggregated/instances"
      + "?maxResults=200&returnPartialSuccess=true"
    var found: [String] = []
    try await api.pages(from: url) { page in
      for (scope, contents) in page["items"]?.objectValue?.members ?? [] {
        guard zones?.matches(String(scope.split(separator: "/").last ?? "")) != false else { continue }
        found += contents.list("instances").filter(isWanted)
          .compactMap { $0.list("networkInterfaces").first?["networkIP"]?.stringValue }
      }
      return page["nextPageToken"]?.stringValue.flatMap { $0.isEmpty ? nil : url + "&pageToken=" + percentEncoded($0) }
    }
    return found
  }

  private func isWanted(_ instance: JSONValue) -> Bool {
    if let tag, instance["tags"]?.list("items").contains(.string(tag)) != true { return false }
    if let label, instance["labels"]?[label.key]?.stringValue != label.value { return false }
    return !Self.stopped.contains(instance["status"]?.stringValue ?? "")
  }
}

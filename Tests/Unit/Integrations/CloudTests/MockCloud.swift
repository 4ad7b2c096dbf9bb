import Cloud
import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import TestKit
import Testing

/// A provider's endpoints on loopback, and a folder that stands for the home directory and the DMI data.
final class MockCloud: Sendable {
  let folder: String
  private let address = Mutex("")
  private let seen = Mutex<[HTTPRequest]>([])

  private init(in folder: TemporaryFolder) { self.folder = folder.path }

  var url: String { address.withLock { $0 } }
  var requests: [HTTPRequest] { seen.withLock { $0 } }

  static func serving(
    _ handler: @escaping @Sendable (HTTPRequest, MockCloud) throws -> HTTPResponse,
    _ body: (MockCloud) async throws -> Void
  ) async throws {
    let folder = try TemporaryFolder()
    let mock = MockCloud(in: folder)
    let server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) { request in
      mock.seen.withLock { $0.append(request) }
      return (try? handler(request, mock)) ?? .text("", status: .badRequest)
    }
    for case .tcp(_, let port) in try server.start() { mock.address.withLock { $0 = "http://127.0.0.1:\(port)" } }
    do {
      try await body(mock)
    } catch {
      await server.stop()
      throw error
    }
    await server.stop()
  }

  @discardableResult func write(_ name: String, _ text: String) throws -> String {
    try Files.replace("\(folder)/\(name)", with: Array(text.utf8))
    return "\(folder)/\(name)"
  }

  /// Every metadata service is this mock.
  func variables(_ more: [String: String] = [:]) -> [String: String] {
    [
      "HOME": folder, "SERAI_DMI_DIR": folder, "AWS_EC2_METADATA_SERVICE_ENDPOINT": url, "AWS_ENDPOINT_URL": url,
      "GCE_METADATA_HOST": String(url.dropFirst("http://".count)), "AZURE_ENV_URL": url + "/metadata/instance/",
      "AZURE_AUTHORITY_HOST": url,
    ].merging(more) { $1 }
  }

  func source(_ entry: String, _ more: [String: String] = [:]) throws -> JoinSource {
    try JoinSource("\(entry) endpoint=\(url)", environment: CloudEnvironment(variables: variables(more)))
  }

  func find(_ entry: String, _ more: [String: String] = [:]) async throws -> [String] {
    try await source(entry, more).addresses(defaultPort: 1)
  }

  func count(_ path: String) -> Int { requests.count { $0.target.path.hasSuffix(path) } }
}

extension HTTPRequest {
  var form: HTTPQuery { (try? HTTPQuery(parsing: String(decoding: body, as: UTF8.self)[...])) ?? HTTPQuery() }
}

func expectFailure(
  _ part: String, sourceLocation: SourceLocation = #_sourceLocation, _ body: () async throws -> some Any
) async {
  do {
    _ = try await body()
    Issue.record("no error with \"\(part)\"", sourceLocation: sourceLocation)
  } catch {
    #expect("\(error)".contains(part) && !"\(error)".contains("s3cret"), "\(error)", sourceLocation: sourceLocation)
  }
}

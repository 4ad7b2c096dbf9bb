import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import TestKit
import Testing

@testable import Images

let needsRoot: Comment = "gives files their owners: needs root"

/// A member of a tar archive, which may say anything.
struct Member {
  var name: String
  var type: Character = "0"
  var content: [UInt8] = []
  var target: String = ""
  var mode: Int = 0o644
  var uid: Int = 0
  var pax: [String: String] = [:]

  static func file(_ name: String, _ text: String = "") -> Member { Member(name: name, content: Array(text.utf8)) }
  static func directory(_ name: String, mode: Int = 0o755) -> Member { Member(name: name, type: "5", mode: mode) }
  static func symlink(_ name: String, to target: String) -> Member { Member(name: name, type: "2", target: target) }
  static func link(_ name: String, to target: String) -> Member { Member(name: name, type: "1", target: target) }

  var bytes: [UInt8] {
    func field(_ text: String, _ size: Int) -> [UInt8] {
      Array((Array(text.utf8) + [UInt8](repeating: 0, count: size)).prefix(size))
    }
    func number(_ value: Int, _ size: Int) -> [UInt8] { field(String(value, radix: 8), size) }
    var header = field(name, 100) + number(mode, 8) + number(uid, 8) + number(0, 8) + number(content.count, 12)
    header += number(1_000_000, 12) + field("        ", 8) + field(String(type), 1) + field(target, 100)
    header += field("ustar", 6) + field("00", 249)
    header.replaceSubrange(148..<155, with: number(header.reduce(0) { $0 + Int($1) }, 7))
    let records = pax.map { key, value -> String in
      let length = key.utf8.count + value.utf8.count + 3
      return "\(length + String(length + String(length).count).count) \(key)=\(value)\n"
    }
    let extended = pax.isEmpty ? [] : Member(name: "pax", type: "x", content: Array(records.joined().utf8)).bytes
    return extended + header + content + [UInt8](repeating: 0, count: (512 - content.count % 512) % 512)
  }
}

func tar(_ members: Member...) -> [UInt8] { members.flatMap(\.bytes) + [UInt8](repeating: 0, count: 1024) }

func digest(_ bytes: [UInt8]) -> String { (try? ContentDigest(of: bytes).description) ?? "" }

/// A layer of one file that is large enough for several chunks.
func largeLayer(_ name: String = "large", bytes: Int = 1 << 20) -> [UInt8] {
  let block = (0..<4099).map { UInt8(truncatingIfNeeded: $0 &* 31) }
  var content: [UInt8] = []
  while content.count < bytes { content += block }
  return tar(Member(name: name, content: content))
}

/// A registry on loopback whose answers a test can replace.
final class FakeRegistry: Sendable {
  typealias Interceptor = @Sendable (HTTPRequest, _ content: [UInt8]?) async -> HTTPResponse?

  private final class State: Sendable {
    let content: Mutex<[String: [UInt8]]> = Mutex([:])
    let requests: Mutex<[HTTPRequest]> = Mutex([])
    let interceptor: Mutex<Interceptor?> = Mutex(nil)
  }

  let address: String
  private let state: State
  private let server: HTTPServer

  init() throws {
    let state = State()
    self.state = state
    server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) { request in
      state.requests.withLock { $0.append(request) }
      let content = state.content.withLock { $0[request.target.path] }
      if let response = await state.interceptor.withLock({ $0 })?(request, content) { return response }
      guard let content else { return .text(#"{"errors":[{"message":"unknown"}]}"#, status: .notFound) }
      return HTTPResponse(headers: ["Docker-Content-Digest": digest(content)], bytes: content)
    }
    guard case .tcp(_, let port)? = try server.start().first else { throw ImageError(.system, "no port") }
    address = "127.0.0.1:\(port)"
  }

  deinit { Task { [server] in await server.stop() } }

  var requests: [HTTPRequest] { state.requests.withLock { $0 } }

  func downloads(of blob: [UInt8]) -> [HTTPRequest] {
    requests.filter { $0.method == .get && $0.target.path.hasSuffix(digest(blob)) }
  }

  func intercept(_ interceptor: Interceptor?) { state.interceptor.withLock { $0 = interceptor } }

  /// Serves an image of uncompressed layers and returns the request for it.
  /// - Parameter diffIDs: what its configuration claims, if not the truth.
  @discardableResult
  func add(_ repository: String, tag: String = "v1", layers: [[UInt8]], diffIDs: [String]? = nil) throws -> PullRequest
  {
    func descriptor(_ bytes: [UInt8]) -> JSONValue {
      ["digest": .string(digest(bytes)), "size": .int(Int64(bytes.count))]
    }
    let rootfs: JSONValue = ["diff_ids": .array((diffIDs ?? layers.map(digest)).map { .string($0) })]
    let configuration = JSON.encode(["config": ["User": .string(repository)], "rootfs": rootfs] as JSONValue)
    let manifest = JSON.encode(
      ["schemaVersion": 2, "config": descriptor(configuration), "layers": .array(layers.map(descriptor))] as JSONValue)
    state.content.withLock { content in
      for blob in layers + [configuration] { content["/v2/\(repository)/blobs/\(digest(blob))"] = blob }
      for name in [tag, digest(manifest)] { content["/v2/\(repository)/manifests/\(name)"] = manifest }
    }
    return PullRequest(try ImageReference(parsing: "\(address)/\(repository):\(tag)"))
  }

  /// Asks for basic authentication as `alice`.
  func requirePassword() {
    intercept { request, _ in
      request.headers["Authorization"] == alice.basicAuthorization
        ? nil : .text("", status: .unauthorized, headers: ["WWW-Authenticate": #"Basic realm="test""#])
    }
  }
}

let alice: RegistryCredentials = RegistryCredentials(username: "alice", password: "secret")

/// A registry and a store in a folder.
struct Setup {
  let folder: TemporaryFolder
  let registry: FakeRegistry
  private(set) var store: ImageStore

  init() throws {
    folder = try TemporaryFolder("images", in: "/var/tmp", permissions: 0o755)
    registry = try FakeRegistry()
    var settings = ImageStoreSettings()
    settings.registries.outageDelays = settings.registries.outageDelays.map { _ in .zero }
    store = ImageStore(directory: folder.path + "/store", settings: settings)
  }

  /// Opens the store anew, as after a restart.
  mutating func reopen(_ change: (inout ImageStoreSettings) -> Void = { _ in }) {
    var settings = store.settings
    change(&settings)
    store = ImageStore(directory: folder.path + "/store", settings: settings)
  }

  @discardableResult
  func pull(_ request: PullRequest, as credentials: RegistryCredentials? = nil, holder: String? = "task") async throws
    -> Image
  {
    var request = request
    request.credentials = credentials
    return try await store.pull(request, holder: holder)
  }

  func pull(layers: [UInt8]...) async throws -> Image { try await pull(try registry.add("app", layers: layers)) }
}

/// Expects an `ImageError` of a kind whose message has a text.
func expectFailure(
  _ kind: ImageError.Kind, _ text: String = "", sourceLocation: SourceLocation = #_sourceLocation,
  _ body: () async throws -> Any
) async {
  do {
    _ = try await body()
    Issue.record("it succeeded", sourceLocation: sourceLocation)
  } catch {
    let failure = ImageError(error)
    #expect(
      failure.kind == kind && (text.isEmpty || failure.message.contains(text)), "\(failure.kind): \(failure)",
      sourceLocation: sourceLocation)
  }
}

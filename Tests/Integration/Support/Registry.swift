import BaseEncoding
import Codec
import HTTP
import Linux
import Testing

let needsRegistry: Comment = "needs root, umoci, skopeo and the registry that `make peers` unpacks"

/// Debian's `docker-registry` on loopback, with token authentication. Anybody may pull, except from repositories
/// below `private/`, which are for `user`.
struct Registry {
  static let program: String = Programs.packageFolder + "/.build/registry/usr/bin/docker-registry"
  static let user: String = "alice"
  static let password: String = "wonder:land"

  static var isAvailable: Bool {
    isRoot && [program, "/usr/bin/umoci", "/usr/bin/skopeo", "/usr/bin/busybox"].allSatisfy(Files.exists)
  }

  /// `IP:PORT`.
  let address: String
  /// The registry's log, with a line for each request.
  let logPath: String
  private let pid: Int32
  private let scratch: Scratch

  /// Serves until the test ends.
  /// - Parameters:
  ///   - ip: loopback, or the test's end of a link to a namespace of its own.
  ///   - http: more of the `http` section of its configuration, as members of a YAML flow mapping.
  init(_ scratch: Scratch, ip: String = "127.0.0.1", http: String = "") async throws {
    self.scratch = scratch
    let port = try FreePorts.next()
    address = "\(ip):\(port)"
    let folder = "\(scratch.folder)/registry-\(port)"
    try await scratch.shell(
      """
      mkdir \(folder) && cd \(folder)
      openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=tokens -days 2
      """)
    let tokens = try HTTPServer(configuration: .init(addresses: [.tcp(host: ip, port: 0)])) { request in
      (try? await Self.token(for: request, scratch, folder)) ?? .text("cannot sign", status: .internalServerError)
    }
    guard case .tcp(_, let tokenPort)? = try tokens.start().first else { throw Failure("the token server has no port") }
    scratch.atEnd { await tokens.stop() }
    let configuration = try scratch.write(
      "registry-\(port).yml",
      """
      version: 0.1
      log: {level: error}
      storage: {filesystem: {rootdirectory: \(folder)/data}}
      http: {addr: "\(address)", \(http)}
      auth:
        token:
          realm: http://\(ip):\(tokenPort)/token
          service: registry
          issuer: tests
          rootcertbundle: \(folder)/cert.pem

      """)
    let process = try scratch.launch(Self.program, ["serve", configuration])
    logPath = process.log
    pid = process.pid
    try await until("the registry listens", orSay: { [logPath] in HostProcess.text(logPath) }) { [address] in
      (try? await scratch.http.connect(to: "http://\(address)", timeout: .seconds(1))) != nil
    }
  }

  /// A silent registry accepts connections, and answers them when it is no longer silent.
  func setSilent(_ isSilent: Bool) async throws {
    try await scratch.shell("kill -\(isSilent ? "STOP" : "CONT") \(pid)")
  }

  /// Pushes an image and returns its reference.
  /// - Parameter options: for `skopeo copy`, such as `--format v2s2`.
  @discardableResult
  func push(_ image: TestImage, as name: String, options: String = "") async throws -> String {
    try await scratch.shell(
      """
      skopeo --insecure-policy copy -q --dest-tls-verify=false --dest-creds '\(Self.user):\(Self.password)' \(options) \
        oci:\(image.name) docker://\(address)/\(name)
      """)
    return "\(address)/\(name)"
  }

  private static func token(for request: HTTPRequest, _ scratch: Scratch, _ folder: String) async throws -> HTTPResponse
  {
    let isUser = request.headers["Authorization"] == "Basic " + Base64.text(Array("\(user):\(password)".utf8))
    guard isUser || request.headers["Authorization"] == nil else { return .text("who?", status: .unauthorized) }
    let access = request.query.all("scope").map { $0.split(separator: ":").map(String.init) }
      .filter { $0.count == 3 && (isUser || !$0[1].hasPrefix("private/")) }
      .map { scope -> JSONValue in
        ["type": "repository", "name": .string(scope[1]), "actions": isUser ? ["pull", "push"] : ["pull"]]
      }
    let certificate = try Files.readText(folder + "/cert.pem").split(separator: "\n").dropFirst().dropLast().joined()
    let header: JSONValue = ["alg": "RS256", "typ": "JWT", "x5c": [.string(certificate)]]
    let claims: JSONValue = [
      "iss": "tests", "aud": "registry", "sub": .string(isUser ? user : ""), "nbf": 0,
      "exp": .int(Clock.realtimeNanoseconds / 1_000_000_000 + 3600), "access": .array(access),
    ]
    let signed = [header, claims].map { Base64.text(JSON.encode($0), .url, padded: false) }.joined(separator: ".")
    let signature = try await scratch.shell(
      "printf %s \(signed) | openssl dgst -sha256 -sign \(folder)/key.pem | basenc --base64url -w0 | tr -d =")
    return HTTPResponse(bytes: JSON.encode(["token": .string("\(signed).\(signature)")] as JSONValue))
  }
}

/// An image in an OCI layout, made by umoci.
struct TestImage {
  /// The layout's folder.
  let folder: String
  private let scratch: Scratch

  /// As umoci and skopeo's `oci:` take it.
  var name: String { "\(folder):v1" }

  /// An image without layers.
  init(_ scratch: Scratch) async throws {
    self.scratch = scratch
    folder = "\(scratch.folder)/image-\(UInt32.random(in: .min ... .max))"
    try await scratch.shell("umoci init --layout \(folder) && umoci new --image \(name)")
  }

  /// The host's busybox with its libraries and applets in /bin, /tmp, and the users root, app (1000) and nobody.
  /// - Parameter config: options of `umoci config`, one in each, such as `"--config.user=app"`.
  static func busybox(_ scratch: Scratch, config: String...) async throws -> TestImage {
    let image = try await TestImage(scratch)
    try await image.addLayer(
      """
      mkdir -p bin etc root home/app && mkdir -m 1777 tmp && chown 1000:1000 home/app
      cp /usr/bin/busybox bin/
      for library in $(ldd bin/busybox | grep -o '/[^ ]*'); do cp --parents "$library" .; done
      for applet in $(bin/busybox --list); do [ -e "bin/$applet" ] || ln -s busybox "bin/$applet"; done
      printf '%s\\n' root:x:0:0::/root:/bin/sh app:x:1000:1000::/home/app:/bin/sh nobody:x:65534:65534::/:/bin/false >etc/passwd
      printf '%s\\n' root:x:0: staff:x:50:app app:x:1000: nogroup:x:65534: >etc/group
      """)
    try await image.configure(["--config.env", "PATH=/bin"] + config)
    return image
  }

  /// Runs a script on the host in the image's root directory and adds its changes as a layer.
  func addLayer(_ script: String) async throws {
    try await scratch.shell(
      """
      umoci unpack --image \(name) \(folder).bundle
      (cd \(folder).bundle/rootfs
      \(script)
      )
      umoci repack --image \(name) \(folder).bundle
      rm -rf \(folder).bundle
      """)
  }

  /// Runs `umoci config` with these arguments.
  func configure(_ arguments: [String]) async throws {
    let outcome = try await scratch.run("/usr/bin/umoci", ["config", "--image", name] + arguments)
    try #require(outcome.code == 0, "\(outcome)")
  }

  /// Writes the image to a file and returns its path.
  /// - Parameter transport: `docker-archive` or `oci-archive`.
  func archive(_ transport: String, named tag: String = "test:v1") async throws -> String {
    let path = "\(folder)-\(UInt32.random(in: .min ... .max)).tar"
    try await scratch.shell("skopeo --insecure-policy copy -q oci:\(name) \(transport):\(path):\(tag)")
    return path
  }
}

extension Scratch {
  /// Runs a script with `sh -e` in the test's folder, requires that it succeeds, and returns its output.
  @discardableResult
  func shell(_ script: String) async throws -> String {
    let outcome = try await run("/bin/sh", ["-ec", script])
    try #require(outcome.code == 0, "\(script)\n\(outcome)")
    return outcome.output
  }
}

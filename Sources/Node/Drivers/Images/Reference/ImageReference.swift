/// The name of an image in a registry, with Docker's short forms expanded.
public struct ImageReference: Hashable, Sendable, CustomStringConvertible {
  /// Host and optional port; `docker.io` for Docker Hub.
  public let registry: String
  /// The path in the registry, such as `library/redis`.
  public let repository: String
  /// `latest` when the text has neither a tag nor a digest.
  public let tag: String?
  /// The digest of the manifest or index. It takes precedence over the tag.
  public let digest: ContentDigest?
  /// If the text is `sha256:HEX` or 64 hexadecimal digits: the id, or its beginning, of an image on the node. No registry has
  /// such a name, and the other fields mean nothing.
  public let id: String?

  static let dockerHub: String = "docker.io"

  /// Reads `[host[:port]/]path[:tag][@digest]`. A leading `docker://`, `https://` or `http://` is ignored.
  public init(parsing text: String) throws(ImageError) {
    func invalid(_ problem: String) -> ImageError {
      ImageError(.invalid, "\"\(printable(text))\" is not an image name: \(problem)")
    }
    let bare = ["docker://", "https://", "http://"].lazy.compactMap { text.after($0) }.first ?? text
    let digits: String? = bare.after("sha256:") ?? (bare.utf8.count == 64 ? bare : nil)
    id = digits.flatMap { Self.isHexadecimal($0) ? "sha256:" + $0 : nil }
    if id == nil, bare.hasPrefix("sha256:"), !bare.utf8.contains(UInt8(ascii: "/")) {
      throw invalid("an id is \"sha256:\" and up to 64 lower-case hexadecimal digits")
    }
    let nameAndDigest = bare.byteSplit("@", maxSplits: 1)
    digest = nameAndDigest.count == 2 ? ContentDigest(parsing: nameAndDigest[1]) : nil
    if nameAndDigest.count == 2, digest == nil {
      throw invalid("a digest is \"sha256:\" and 64 lower-case hexadecimal digits")
    }
    var path = nameAndDigest[0].byteSplit("/")
    let nameAndTag = path.removeLast().byteSplit(":", maxSplits: 1)
    path.append(nameAndTag[0])
    tag = nameAndTag.count == 2 ? nameAndTag[1] : digest == nil ? "latest" : nil
    if let tag, !Self.isTag(tag) {
      throw invalid("a tag has 1 to 128 letters, digits, \"_\", \".\" or \"-\", and does not begin with the last two")
    }
    var host = Self.dockerHub
    if path.count > 1, Self.namesRegistry(path[0]) {
      host = path.removeFirst()
      guard RegistryHost(parsing: host) != nil else { throw invalid("its registry is not a host or host:port") }
    }
    registry = Self.canonicalRegistry(host)
    guard path.allSatisfy(Self.isPathComponent) else {
      throw invalid("write [registry/]name[:tag], the name in lower-case letters and digits, joined by / . _ or -")
    }
    if registry == Self.dockerHub, path.count == 1 { path.insert("library", at: 0) }
    repository = path.joined(separator: "/")
    guard repository.utf8.count <= 255 else { throw invalid("its name is longer than 255 bytes") }
  }

  /// Whether it names the tag `latest` and no digest.
  public var isLatest: Bool { id == nil && digest == nil && tag == "latest" }

  /// The full form: `docker.io/library/redis:7`.
  public var description: String {
    if let id { return id }

    // A host without a dot or port is told from a user of Docker Hub only by its capitals.
    let host: String = Self.namesRegistry(registry) ? registry : registry.uppercased()
    return "\(host)/\(repository)" + (tag.map { ":\($0)" } ?? "") + (digest.map { "@\($0)" } ?? "")
  }

  /// The last component of the manifest's URL.
  var selector: String { digest?.description ?? tag ?? "latest" }

  /// Lower case, and one name for the several hosts of Docker Hub.
  static func canonicalRegistry(_ host: String) -> String {
    let host = host.lowercased()
    return ["index.docker.io", "registry-1.docker.io"].contains(host) ? dockerHub : host
  }

  /// The id that a name of 12 or more hexadecimal digits may stand for, as `docker images` prints it.
  var shortID: String? {
    guard registry == Self.dockerHub, isLatest, let name = repository.after("library/") else { return nil }
    return name.utf8.count >= 12 && Self.isHexadecimal(name) ? "sha256:" + name : nil
  }

  private static func isHexadecimal(_ text: String) -> Bool {
    (1...64).contains(text.utf8.count) && text.utf8.allSatisfy("0123456789abcdef".utf8.contains)
  }

  private static func namesRegistry(_ component: String) -> Bool {
    component == "localhost" || component != component.lowercased()
      || component.utf8.contains { ".:".utf8.contains($0) }
  }

  private static func isTag(_ text: String) -> Bool {
    guard let first = text.utf8.first, first.isLetterOrDigit || first == UInt8(ascii: "_") else { return false }
    return text.utf8.count <= 128 && text.utf8.allSatisfy { $0.isLetterOrDigit || "_.-".utf8.contains($0) }
  }

  private static func isPathComponent(_ text: String) -> Bool {
    let bytes = Array(text.utf8)
    guard bytes.first?.isLowercaseOrDigit == true, bytes.last?.isLowercaseOrDigit == true else { return false }
    return bytes.split(whereSeparator: \.isLowercaseOrDigit).allSatisfy { separator in
      [".", "_", "__"].contains { separator.elementsEqual($0.utf8) } || separator.allSatisfy { $0 == UInt8(ascii: "-") }
    }
  }
}

/// What the `image` option of a task names.
public enum ImageSource: Hashable, Sendable {
  /// An image in a registry.
  case registry(ImageReference)
  /// A file: `docker-archive:PATH[:name]` or `oci-archive:PATH[:name]`.
  case archive(path: String, name: String?)

  /// Reads an archive's transport and path, or else a reference.
  public init(parsing text: String) throws(ImageError) {
    guard let rest = text.after("docker-archive:") ?? text.after("oci-archive:") else {
      self = .registry(try ImageReference(parsing: text))
      return
    }
    let parts = rest.byteSplit(":", maxSplits: 1)
    guard !parts[0].isEmpty else {
      throw ImageError(.invalid, "\"\(printable(text))\" names no file: write oci-archive:local/image.tar")
    }
    self = .archive(path: parts[0], name: parts.count == 2 && !parts[1].isEmpty ? parts[1] : nil)
  }
}

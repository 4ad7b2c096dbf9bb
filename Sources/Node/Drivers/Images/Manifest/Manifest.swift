internal import Codec

/// A pointer to a blob.
struct Descriptor: Hashable, Sendable {
  var digest: ContentDigest
  var size: Int64
  var mediaType: String = ""
}

extension Descriptor {
  init(_ json: JSONValue?, _ what: String) throws(ImageError) {
    guard let digest = json?["digest"]?.stringValue.flatMap({ ContentDigest(parsing: $0) }) else {
      throw ImageError(.refused, "\(what) has no valid sha256 or sha512 digest")
    }
    guard let size = json?["size"]?.integer(in: 0...OutsideNumbers.largest) else {
      throw ImageError(.refused, "\(what) has no valid size")
    }
    self.init(digest: digest, size: size, mediaType: json?["mediaType"]?.stringValue ?? "")
  }
}

/// One image: its configuration and its layers, lowest first.
struct Manifest: Equatable, Sendable {
  var configuration: Descriptor
  var layers: [Descriptor]
}

/// What a tag or digest leads to, in OCI's format or in Docker's schema 2.
enum ManifestDocument: Sendable {
  case image(Manifest)
  case index(ImageIndex)

  /// The value of the `Accept` header.
  static let mediaTypes: String = [
    "application/vnd.oci.image.index.v1+json", "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json", "application/vnd.docker.distribution.manifest.v2+json",
  ].joined(separator: ", ")

  private static let configurationTypes: [String] = [
    "", "application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json",
    "application/octet-stream",
  ]

  /// The members decide which kind it is, because `mediaType` is optional in OCI's documents.
  init(parsing bytes: [UInt8]) throws(ImageError) {
    let json = try parseJSON(bytes, "the manifest")
    guard json["schemaVersion"]?.integer(in: 2...2) != nil else {
      throw ImageError(.refused, "the manifest is not of schema version 2: push the image again with a current tool")
    }
    switch (json["manifests"]?.arrayValue, json["config"]) {
    case (let entries?, nil): self = .index(ImageIndex(entries))
    case (nil, let configuration?): self = .image(try Self.manifest(configuration, json["layers"]?.arrayValue ?? []))
    default: throw ImageError(.refused, "the manifest must have either \"config\" or \"manifests\"")
    }
  }

  private static func manifest(_ config: JSONValue, _ layers: [JSONValue]) throws(ImageError) -> Manifest {
    var manifest = Manifest(configuration: try Descriptor(config, "the manifest's config"), layers: [])
    guard configurationTypes.contains(manifest.configuration.mediaType) else {
      throw ImageError(
        .refused, "it is an artifact of type \(printable(manifest.configuration.mediaType)), not a container image")
    }
    for (index, json) in layers.enumerated() {
      let layer = try Descriptor(json, "layer \(index + 1) of the manifest")
      guard !layer.mediaType.hasSuffix("+encrypted") else {
        throw ImageError(.refused, "layer \(index + 1) is encrypted, which is not supported")
      }
      manifest.layers.append(layer)
    }
    return manifest
  }

  /// Follows indexes to the manifest for this host.
  func resolve(fetch: (Descriptor) async throws -> [UInt8]) async throws -> Manifest {
    var document = self
    for _ in 0...ImageLimits.nestedIndexes {
      switch document {
      case .image(let manifest): return manifest
      case .index(let index):
        let descriptor = try index.select()
        let bytes = try await fetch(descriptor)
        try descriptor.digest.verify(bytes, of: "the manifest")
        document = try ManifestDocument(parsing: bytes)
      }
    }
    throw ImageError(.refused, "its indexes are nested more than \(ImageLimits.nestedIndexes) deep")
  }
}

/// A list of manifests, usually one for each platform.
struct ImageIndex: Sendable {
  #if arch(arm64)
    static let hostArchitecture: String = "arm64"
  #else
    static let hostArchitecture: String = "amd64"
  #endif

  let entries: [JSONValue]

  init(_ entries: [JSONValue]) { self.entries = entries }

  /// The Linux entry for an architecture, in its most basic variant; failing that, one that names no platform, or one for the
  /// processor's 32-bit programs, in the newest variant.
  func select(architecture: String = hostArchitecture) throws(ImageError) -> Descriptor {
    func part(_ entry: JSONValue, _ key: String) -> String { entry["platform"]?[key]?.stringValue ?? "" }
    func variants(of architecture: String?) -> [JSONValue] {
      entries.filter { part($0, "os") == "linux" && part($0, "architecture") == architecture }
        .sorted { part($0, "variant") < part($1, "variant") }
    }
    if let entry = variants(of: architecture).first ?? entries.first(where: { part($0, "architecture").isEmpty })
      ?? variants(of: ["amd64": "386", "arm64": "arm"][architecture]).last
    {
      return try Descriptor(entry, "an entry of the index")
    }
    let offered = Set(entries.map { "\(part($0, "os"))/\(part($0, "architecture"))" }).subtracting(["unknown/unknown"])
    let list = offered.isEmpty ? "none" : printable(offered.sorted().joined(separator: ", "))
    throw ImageError(.notFound, "it has no image for linux/\(architecture); its platforms are: \(list)")
  }
}

func parseJSON(_ bytes: [UInt8], _ what: String) throws(ImageError) -> JSONValue {
  do {
    return try JSON.decode(JSONValue.self, from: bytes)
  } catch {
    throw ImageError(.refused, "\(what) is not valid JSON: \(printable(error.description))")
  }
}

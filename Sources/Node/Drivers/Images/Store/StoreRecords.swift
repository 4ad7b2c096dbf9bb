internal import Codec

/// `layers/<key>/layer.json`.
struct LayerRecord: Record {
  var bytes: Int64 = 0
  var entries: Int64 = 0
  /// Whether it hides all layers below it.
  var isOpaque: Bool = false
  /// Whether it was served without credentials, so that any image may use it.
  var isPublic: Bool = false
  /// The repositories and blobs that it came from.
  var origins: [String] = []
  /// The boot in which it was written. After another boot it counts only if it was synced.
  var bootID: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Bytes", &bytes)
    v.field(2, "Entries", &entries)
    v.field(3, "Opaque", &isOpaque)
    v.field(4, "Public", &isPublic)
    v.field(5, "Origins", &origins)
    v.field(6, "BootID", &bootID)
  }
}

/// A name under which an image was pulled or loaded.
struct NameRecord: Record {
  var name: String = ""
  /// The digest of the manifest or index that the name led to.
  var digest: String = ""
  /// Who has pulled it under this name: values of `Grant`.
  var grants: [String] = []
  /// The highest `PullRequest.generation` for which the registry has given this answer.
  var generation: UInt64 = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Digest", &digest)
    v.field(3, "Grants", &grants)
    v.field(4, "Generation", &generation, .omitEmpty)
  }
}

/// `images/<id>.json`. The file's modification time is when the image was last used.
struct ImageRecord: Record {
  var id: String = ""
  /// The keys of its layers, lowest first.
  var layers: [String] = []
  var configuration: ImageConfiguration = ImageConfiguration()
  var names: [NameRecord] = []
  /// Whether an operator pulled it, so that age does not remove it.
  var isKept: Bool = false
  /// The names under which an operator loaded it. They come before those of pulls, for every job.
  var loadedNames: [String] = []
  /// Tags that have moved on from it. A revert still finds it by their digests.
  var formerNames: [NameRecord] = []

  /// Whether no registry could bring it back.
  var isLoaded: Bool { !loadedNames.isEmpty }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Layers", &layers)
    v.field(3, "Config", &configuration)
    v.field(4, "Names", &names)
    v.field(5, "Kept", &isKept)
    v.field(6, "LoadedNames", &loadedNames, .omitEmpty)
    v.field(7, "FormerNames", &formerNames, .omitEmpty)
  }
}

/// A file in `leases`.
struct LeaseRecord: Record {
  var holder: String = ""
  var image: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Holder", &holder)
    v.field(2, "Image", &image)
  }
}

/// Proof that a registry served an image to somebody. A job gets a cached image only if it has the same proof.
enum Grant {
  static let everybody: String = "public"
  /// The node's own credentials.
  static let node: String = "node"

  static func credentials(_ credentials: RegistryCredentials, registry: String) throws(ImageError) -> String {
    let parts = [registry, credentials.username, credentials.password, credentials.identityToken]
    return try ContentDigest(of: JSON.encode(parts)).hex
  }

  /// What a server with an unverified certificate sent is only for jobs that do not verify it either.
  static func unverified(_ grant: String) -> String { "unverified " + grant }
}

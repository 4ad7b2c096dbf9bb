public import Codec

/// How an image wants its process to be run.
public struct ImageConfiguration: Record, Hashable {
  /// `Entrypoint`.
  public var entrypoint: [String] = []
  /// `Cmd`.
  public var command: [String] = []
  /// `Env`, as `NAME=value`.
  public var environment: [String] = []
  /// `User`: `name`, `uid`, `name:group` or `uid:gid`; empty for root.
  public var user: String = ""
  /// `WorkingDir`.
  public var workingDirectory: String = ""
  /// `StopSignal`, a name or a number.
  public var stopSignal: String = ""
  /// The keys of `Volumes`, sorted.
  public var volumes: [String] = []
  /// The keys of `ExposedPorts`, such as `80/tcp`, sorted.
  public var exposedPorts: [String] = []
  /// `Labels`.
  public var labels: [String: String] = [:]

  /// An image that says nothing.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Entrypoint", &entrypoint)
    v.field(2, "Cmd", &command)
    v.field(3, "Env", &environment)
    v.field(4, "User", &user)
    v.field(5, "WorkingDir", &workingDirectory)
    v.field(6, "StopSignal", &stopSignal)
    v.field(7, "VolumeList", &volumes)
    v.field(8, "ExposedPortList", &exposedPorts)
    v.field(9, "Labels", &labels)
  }
}

/// An image's configuration blob.
struct ConfigurationDocument: Sendable {
  /// The digest of the blob, which identifies the image.
  let id: ContentDigest
  let configuration: ImageConfiguration
  /// The digests of the uncompressed layers, lowest first.
  let diffIDs: [ContentDigest]

  init(parsing bytes: [UInt8]) throws(ImageError) {
    let json = try parseJSON(bytes, "the image's configuration")
    if let system = json["os"]?.stringValue, !system.isEmpty, system != "linux" {
      throw ImageError(.refused, "it is an image for \(printable(system)), not for Linux")
    }
    let listed = json["rootfs"]?["diff_ids"]?.arrayValue ?? []
    diffIDs = listed.compactMap { $0.stringValue.flatMap { ContentDigest(parsing: $0) } }
    guard json["rootfs"]?.objectValue != nil, diffIDs.count == listed.count else {
      throw ImageError(.refused, "the image's configuration has no valid rootfs.diff_ids")
    }
    guard diffIDs.count <= ImageLimits.layers else {
      throw ImageError(.refused, "it has \(diffIDs.count) layers; the limit is \(ImageLimits.layers)")
    }
    id = try ContentDigest(of: bytes)
    configuration = try Self.configuration(json["config"]?.objectValue ?? JSONObject())
  }

  private static func configuration(_ members: JSONObject) throws(ImageError) -> ImageConfiguration {
    var members = members
    // Old builders wrote a command of one word as a string.
    for key in ["Entrypoint", "Cmd"] {
      if let word = members[key]?.stringValue { members[key] = .array([.string(word)]) }
    }
    var configuration: ImageConfiguration
    do {
      configuration = try JSON.decode(ImageConfiguration.self, from: JSON.encode(members))
    } catch {
      throw ImageError(.refused, "the image's configuration is malformed: \(printable(error.description))")
    }
    configuration.volumes = members["Volumes"]?.objectValue?.keys.sorted() ?? []
    configuration.exposedPorts = members["ExposedPorts"]?.objectValue?.keys.sorted() ?? []
    return configuration
  }
}

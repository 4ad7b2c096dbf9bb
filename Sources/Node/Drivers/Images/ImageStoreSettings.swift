/// How a node pulls and keeps images.
public struct ImageStoreSettings: Sendable, Equatable {
  /// How registries are reached and trusted.
  public var registries: RegistrySettings = RegistrySettings()
  /// A file in the format of Docker's `config.json` with the node's credentials.
  public var authConfigFile: String?
  /// The node's credential helper, without the prefix `docker-credential-`.
  public var authHelper: String?
  /// The largest image that is accepted.
  public var limits: ImageLimits = ImageLimits()
  /// Whether garbage collection removes images. `prune` always does.
  public var removesUnusedImages: Bool = true
  /// How long an image stays after its last task has ended.
  public var unusedImageAge: Duration = .seconds(180)
  /// Above this percentage of used bytes or inodes, unused images are removed whatever their age.
  public var diskUsageThreshold: Double = 90
  /// How many layers of one image are fetched and unpacked at a time.
  public var parallelLayers: Int = 4

  /// The defaults.
  public init() {}
}

/// Bounds on what a registry or an archive can make a node store.
public struct ImageLimits: Sendable, Equatable {
  /// Bytes of all layers of an image, unpacked.
  public var imageBytes: Int64 = 64 << 30
  /// Files, directories and links of all layers of an image.
  public var imageEntries: Int64 = 2_000_000

  /// The defaults.
  public init() {}

  static let layers: Int = 128
  static let manifestBytes: Int = 4 << 20
  static let configurationBytes: Int = 8 << 20
  static let nestedIndexes: Int = 4
  static let pathDepth: Int = 255
  static let archiveMembers: Int = 10_000
  static let archiveMemberPathBytes: Int = 1024
}

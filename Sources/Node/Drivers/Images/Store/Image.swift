/// An image whose layers are unpacked on this node.
public struct Image: Equatable, Sendable {
  /// The digest of its configuration.
  public let id: ContentDigest
  /// The layers' directories, lowest first and each once, in the format of overlayfs lower layers. Their files have
  /// the owners of the archive and may be devices, so they must be mounted `nodev`.
  public let layers: [String]
  /// How it wants to be run.
  public let configuration: ImageConfiguration
}

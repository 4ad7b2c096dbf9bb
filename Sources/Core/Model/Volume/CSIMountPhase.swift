public import Codec

/// A node's part in the life of a claim: the step that it is to take next.
///
/// A node stores a phase before it takes the step, and every step may be repeated. So whatever an agent that was killed
/// may have done, the next one undoes.
public enum CSIMountPhase: String, ClosedText, Comparable {
  /// Ask the servers for the volume, until the controller has attached it.
  case claiming
  /// `NodeStageVolume`.
  case staging
  /// `NodePublishVolume`.
  case publishing
  /// Tasks may use the volume.
  case published
  /// `NodeUnpublishVolume`.
  case unpublishing
  /// `NodeUnstageVolume`, unless another allocation of the node uses the volume.
  case unstaging
  /// Tell the servers that the controller may detach the volume.
  case releasing

  /// In the order of the steps.
  public static func < (left: CSIMountPhase, right: CSIMountPhase) -> Bool {
    allCases.firstIndex(of: left) ?? 0 < allCases.firstIndex(of: right) ?? 0
  }

  /// The phase after this one's step has succeeded; nil when the claim is over.
  public var next: CSIMountPhase? {
    switch self {
    case .claiming: .staging
    case .staging: .publishing
    case .publishing, .published: .published
    case .unpublishing: .unstaging
    case .unstaging: .releasing
    case .releasing: nil
    }
  }

  /// The phase once the allocation has ended. A step that was begun is undone even if it did not succeed.
  public var undoing: CSIMountPhase {
    switch self {
    case .claiming: .releasing
    case .staging: .unstaging
    case .publishing, .published: .unpublishing
    case .unpublishing, .unstaging, .releasing: self
    }
  }

  /// Whether the allocation has ended.
  public var isUndoing: Bool { undoing == self }

  /// Whether the staged volume must stay.
  public var needsStaging: Bool { [.staging, .publishing, .published, .unpublishing].contains(self) }
}

internal import Codec
package import Model

/// What an allocation that has not begun does next about its instance's disk.
package enum DiskStep: Equatable, Sendable {
  /// Until the servers' order changes.
  case wait
  case move
  case copy
  /// Discards what has arrived.
  case create
  case begin

  package init(following order: DiskOrder, after progress: DiskProgress?) {
    let isAnswered: Bool = progress?.answers(order) == true && progress?.phase != .copying

    switch order.action {
    // Data is handed over once, also if a restored snapshot repeats the order.
    case _ where progress?.phase == .inUse: self = .begin
    case .wait, .release: self = .wait
    case .move: self = isAnswered ? .wait : .move
    case .copy: self = isAnswered ? .wait : .copy

    // A copy that was finished just before its source was lost is as good as the source.
    case .create: self = progress?.phase == .ready && progress?.generation == order.generation ? .wait : .create

    // The servers have settled on an empty disk by an earlier report. A part of a copy must not pass for it.
    case .use: self = progress == nil || progress?.phase == .ready ? .begin : .create
    }
  }
}

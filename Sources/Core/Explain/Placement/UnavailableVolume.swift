import Codec
package import Model
package import State

extension DynamicHostVolume {
  /// Why the volume is unavailable, where its copies are, and the commands that choose one. Empty if nothing is wrong.
  /// - Parameter copies: what the nodes have of it, the recorded node first.
  package func advice(about copies: [DataCopy], _ reader: StateReader) -> [String] {
    guard state == Self.ready, reader.shown(self).state == Self.unavailable, let own = copies.first else { return [] }

    // While both nodes answer, a move makes the volume available by itself.
    if move != nil, copies.allSatisfy({ $0.condition != .unknown }) { return [] }

    let asCommandTarget = commandTarget(id.description, in: namespace)
    var sentences = [cause(on: own, reader)]
    if case .unheard = reader.doubt(about: self) { return sentences }

    for copy in copies.dropFirst() where copy.condition == .unknown {
      sentences.append("Node \"\(copy.nodeName)\" may have the data, but does not answer: bring it back")
    }

    // With two whole copies to choose from, a backup would only lose data.
    let backup = reader.doubt(about: self) == nil ? backups.last { !$0.isReplacedData } : nil
    if let backup {
      sentences.append("To go back to the backup of \(backup.time), run `serai volume restore \(asCommandTarget)`")
    }

    // An earlier restore may have left such a copy behind, long ago.
    let doubt = backup == nil ? "" : ", which may be older than the backup"
    for copy in copies where copy.isWhole {
      let age = copy.condition == .withdrawn ? "the copy from before a move" : "a copy"
      sentences.append(
        "Node \"\(copy.nodeName)\" has \(age) in \(copy.path)\(doubt). "
          + "To use it, run `serai volume recover -node \(copy.nodeID) \(asCommandTarget)`")
    }

    if isMovable, own.condition == .unusable || own.condition == .absent {
      sentences.append("To start afresh without the data, run `serai volume recover -empty \(asCommandTarget)`")
    }
    return sentences
  }

  private func cause(on copy: DataCopy, _ reader: StateReader) -> String {
    let node = "node \"\(copy.nodeName)\""

    func name(_ id: Identifier) -> String { reader.node(id)?.value.name ?? id.description }

    if let note = copy.handOver {
      return "The servers have it on \(node), which has handed it to node \"\(name(note.nodeID))\""
    }

    switch reader.doubt(about: self) {
    case .unheard(let other):
      return "The servers were restored, and wait until node \"\(name(other))\" has said what it has, or is down. "
        + "If it is gone, `serai node end-hold` ends the wait"
    case .newerCopy(let other):
      return "The restored servers have it on \(node), but node \"\(name(other))\" has a newer copy"
    case nil: break
    }

    switch copy.condition {
    case .unknown: return "Its \(node) does not answer"
    case .unusable: return "On \(node), \(copy.problem)"
    default: return "Its \(node) does not offer it"
    }
  }
}

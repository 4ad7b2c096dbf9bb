import Codec
import State

/// What `operator snapshot save` has made.
struct SavedState {
  /// An entry of the log each, when it is restored.
  private(set) var pieces: [[UInt8]] = []
  /// What the variables hold, by their number.
  let values: [UInt64]

  init(_ reader: StateReader) {
    values = (0..<ClusterWorkload.variables).map { reader.variable($0).value }
    var encoder = StateEncoder(reader)
    while let piece = encoder.next(bytes: 12_000) { pieces.append(piece) }
  }

  /// One of the pieces, or after the last of them the end.
  func entry(_ number: Int, ofRestore id: Identifier) -> LogEntry {
    guard number < pieces.count else {
      var end: RestoreEnd = .init()
      end.id = id
      end.pieces = pieces.count
      return .restoreEnd(end)
    }
    var piece: RestorePiece = .init()
    piece.id = id
    piece.number = number
    piece.bytes = Blob(pieces[number])
    return .restorePiece(piece)
  }
}

/// One entry of a restoration: a piece, or after the last of them its end.
struct RestoreStep {
  /// Which of the saved states.
  let state: Int
  let id: Identifier
  var piece = 0
}

/// Operators save the state and restore it, while everything else goes on. For the histories of the variables the one is a read
/// of all of them, the other a write.
extension ClusterWorkload {
  func drawSaveOrRestore() -> CallRequest {
    guard !savedStates.isEmpty, simulator.random.chance(500) else { return .saveState }
    let state = simulator.random.below(savedStates.count)
    return .change(.restore(RestoreStep(state: state, id: Identifier(using: &simulator.random))))
  }

  /// The server's side, when it knows that nobody has overtaken it.
  func save(_ reader: StateReader) -> CallAnswer {
    savedStates.append(SavedState(reader))
    let answer = CallAnswer.saved(savedStates.count - 1)
    if simulator.random.chance(250), let foreign = ofOlderCluster(reader) { savedStates.append(SavedState(foreign)) }
    return answer
  }

  /// The same as a cluster would have it whose log is far longer than this one's will ever be.
  private func ofOlderCluster(_ reader: StateReader) -> StateReader? {
    guard var state = State(encoded: reader.encoded) else { return nil }
    nextValue += 1
    // Every write has an index of its own, which is what a swap goes by.
    let index = reader.index + nextValue * 100_000
    _ = state.apply(.variableChange(variable(0, nextValue)), index: index, time: reader.time)
    return state.reader
  }

  func saved(_ state: Int, by number: Int) {
    simulator.result.coverage.note(.stateSaved)
    for (key, value) in savedStates[state].values.enumerated() { record(.read, of: key, by: number, .value(value)) }
  }

  /// - Returns: what the operator asks for next; nil when the restoration is over, or broken off.
  func restored(_ step: RestoreStep, _ answer: CallAnswer, by number: Int) -> CallRequest? {
    let state = savedStates[step.state]
    let isEnd = step.piece == state.pieces.count
    switch answer {
    case .done where !isEnd:
      return .change(.restore(RestoreStep(state: step.state, id: step.id, piece: step.piece + 1)))
    case .done:
      simulator.result.coverage.note(.stateRestored)
      for (key, value) in state.values.enumerated() { record(.write(value), of: key, by: number, .value(value)) }
    case .unknown where isEnd:
      for (key, value) in state.values.enumerated() { record(.write(value), of: key, by: number, nil) }
    default: simulator.result.coverage.note(.restorationBrokenOff)
    }
    return nil
  }
}

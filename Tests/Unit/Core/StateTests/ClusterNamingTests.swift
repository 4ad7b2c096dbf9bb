import Codec
import Model
import Testing

@testable import State

@Suite struct ClusterNamingTests {
  private func name(_ state: inout State, _ id: Identifier, at index: UInt64) throws {
    var naming = ClusterNaming()
    naming.id = id
    _ = try state.apply(.clusterNaming(naming), index: index, time: .zeroValue).get()
  }

  private func restore(_ saved: State, into state: inout State, at index: UInt64) throws {
    var encoder = StateEncoder(saved.reader)
    var piece = RestorePiece()
    piece.bytes = Blob(encoder.next() ?? [])
    var end = RestoreEnd()
    end.pieces = 1
    _ = try state.apply(.restorePiece(piece), index: index, time: .zeroValue).get()
    _ = try state.apply(.restoreEnd(end), index: index + 1, time: .zeroValue).get()
  }

  @Test func theFirstIDStaysUntilASnapshotBringsAnother() throws {
    let first = Identifier(high: 1, low: 1)
    let second = Identifier(high: 2, low: 2)
    var state = State()
    try name(&state, first, at: 2)
    try name(&state, second, at: 3)
    try restore(State(), into: &state, at: 4)
    #expect(state.reader.clusterID == first)

    var saved = State()
    try name(&saved, second, at: 2)
    try restore(saved, into: &state, at: 6)
    #expect(state.reader.clusterID == second)
  }
}

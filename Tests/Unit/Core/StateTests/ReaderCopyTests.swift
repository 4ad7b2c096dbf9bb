import Codec
import Model
import Testing

@testable import State

/// Copies of a reader share one storage until the state changes.
@Suite struct ReaderCopyTests {
  @Test func onlyTheFirstChangeAfterACopyTakesNewStorage() {
    var state = State()
    let copy: StateReader = state.reader
    #expect(state.reader.storage === copy.storage)

    state.reader.namespaces.set(Name("first"), Shared(Namespace()))
    let own = ObjectIdentifier(state.reader.storage)
    #expect(own != ObjectIdentifier(copy.storage))

    state.reader.tables[keyPath: NamespaceTable.rows].set(Name("second"), Shared(Namespace()))
    #expect(ObjectIdentifier(state.reader.storage) == own)
    #expect(state.reader.namespaces.count == 3 && copy.namespaces.count == 1)
  }
}

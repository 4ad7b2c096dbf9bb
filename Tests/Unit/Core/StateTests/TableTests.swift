import Codec
import Model
import Testing

@testable import State

@Suite struct TableTests {
  @Test func snapshotTagsAreDistinctAndStable() {
    let tags = Dictionary(uniqueKeysWithValues: Table.stored.map { ($0.id, $0.snapshotTag) })
    let released: [Table: Int] = [
      .namespaces: 2, .nodePools: 3, .nodes: 4, .jobs: 6, .evaluations: 7, .deployments: 8, .allocations: 9,
      .variables: 12,
    ]
    #expect(tags.filter { released[$0.key] != nil } == released)
    let all = Array(tags.values) + SnapshotTag.allCases.map(\.rawValue)
    #expect(Set(all).count == all.count)
  }

  @Test func aWriteWakesItsWatchersAndHasItsEvent() throws {
    var state = State()
    var pool = NodePool()
    pool.name = "gpu"
    var upsert = NodePoolUpsert()
    upsert.pools = [pool]
    var deletion = NodePoolDeletion()
    deletion.names = ["gpu"]
    for (index, entry) in [(2, LogEntry.nodePoolUpsert(upsert)), (3, .nodePoolDeletion(deletion))] {
      let changes = try state.apply(entry, index: UInt64(index), time: .zeroValue).get()
      #expect(changes.watchKeys == [.table(.nodePools), .nodePool("gpu")])
      let event = try #require(changes.records.first?.event)
      #expect(event.topic.description == "NodePool" && (event.subject.record as? NodePool)?.name == "gpu")
      #expect((state.reader.nodePool("gpu") == nil) == (index == 3))
    }
  }

  @Test func aVariablesEventHasOnlyItsMetadata() throws {
    var state = State()
    var change = VariableChange()
    (change.namespace, change.path, change.sealed) = ("default", "a", Blob([1]))
    let changes = try state.apply(.variableChange(change), index: 2, time: .zeroValue).get()
    let key = VariableKey("default", "a")
    #expect(changes.variable(key)?.value.path == "a" && changes.watchKeys.contains(.variable(key)))
    #expect(changes.records.count == 1 && changes.records[0].event?.subject.record is VariableMetadata)
  }
}

@Suite struct EntryFormatTests {
  @Test func anEntryKeepsItsKind() throws {
    var kinds: [UInt8] = []
    for kind in UInt8.min...UInt8.max {
      guard let entry = try? LogEntry.decode(kind: kind, bytes: [UInt8](repeating: 0, count: 8)).entry else { continue }
      kinds.append(entry.kind)
      #expect(entry.kind == kind && entry.format <= LogEntry.newestFormat)
    }
    #expect(kinds.starts(with: 0...28))
  }

  @Test func aSnapshotKeepsItsFormatAndARestoreNeedsIt() throws {
    var saved = State()
    saved.reader.logFormat = 6
    #expect(try roundTrip(saved, pieces: 1_000).reader.logFormat == 6)
    var encoder = StateEncoder(saved.reader)
    var piece = RestorePiece()
    let bytes = encoder.next()
    piece.bytes = Blob(try #require(bytes))
    var end = RestoreEnd()
    end.pieces = 1
    var state = State()
    _ = try state.apply(.restorePiece(piece), index: 2, time: .zeroValue).get()
    #expect(state.reader.logFormat < 6 && state.reader.logFormat(neededBy: .restoreEnd(end)) == 6)
    _ = try state.apply(.restoreEnd(end), index: 3, time: .zeroValue).get()
    #expect(state.reader.logFormat == 6)
  }

  @Test func aSnapshotOfANewerFormatIsRefused() throws {
    var state = State()
    state.reader.logFormat = LogEntry.newestFormat + 1
    let error = #expect(throws: CodecError.self) { try roundTrip(state, pieces: 1_000) }
    #expect(error.map { "\($0)".contains("needs log format") } == true)
  }
}

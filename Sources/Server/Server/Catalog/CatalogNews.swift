internal import Async
internal import Codec
internal import State
internal import Synchronization

/// What has happened since `CatalogStreams` last looked. The core only notes it; rows are made on another thread.
final class CatalogNews: Sendable {
  struct Contents {
    var state: Shared<StateReader>
    /// The state before `changes`; nil while they are empty, so that nothing old is kept alive.
    var before: Shared<StateReader>?
    var changes: CatalogChanges = CatalogChanges()
    var isReplaced: Bool = false
    var haveServersChanged: Bool = false
  }

  let arrival: Signal = Signal()
  private let contents: Mutex<Contents>

  init(_ state: StateReader) { contents = Mutex(Contents(state: Shared(state), haveServersChanged: true)) }

  /// Takes in what has become durable.
  /// - Parameter isReplaced: more than `all` has changed.
  func note(_ all: [Changes], leadingTo state: Shared<StateReader>, isReplaced: Bool = false) {
    let isNews: Bool = contents.withLock { contents in
      defer { contents.state = state }
      for changes in all { contents.changes.add(changes) }
      if isReplaced || all.contains(where: { $0.isRestoration || $0.hasNewServiceOwners }) {
        contents.isReplaced = true
      }
      guard contents.before == nil, contents.isReplaced || !contents.changes.isEmpty else { return false }
      contents.before = contents.state
      return true
    }
    if isNews { arrival.notify() }
  }

  func noteServers() {
    contents.withLock { $0.haveServersChanged = true }
    arrival.notify()
  }

  var isPending: Bool { contents.withLock { $0.before != nil || $0.haveServersChanged } }

  func take() -> Contents {
    contents.withLock { contents in
      defer { contents = Contents(state: contents.state) }
      return contents
    }
  }
}

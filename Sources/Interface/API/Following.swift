internal import HTTP

/// A stream without news says so often enough that nobody in between takes the connection for dead.
private let pulseInterval = Duration.seconds(10)

/// Writes what comes, as it comes, until it ends or the reader goes.
/// - Parameters:
///   - pulse: written at the beginning and every ten seconds, between two elements; may be nothing.
///   - send: writes an element, in any number of pieces.
func follow<Element: Sendable>(
  _ elements: AsyncStream<Element>, to writer: HTTPBodyWriter, pulse: String,
  _ send: @escaping @Sendable (Element) async throws -> Void
) async throws {
  let turns = Turns()
  try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { for await element in elements { try await turns.take { try await send(element) } } }
    group.addTask {
      while true {
        try await turns.take { try await writer.write(pulse) }
        try await Task.sleep(for: pulseInterval)
      }
    }
    // The first to end, whether it is the server that stops or the reader that went, ends the other.
    defer { group.cancelAll() }
    try await group.next()
  }
}

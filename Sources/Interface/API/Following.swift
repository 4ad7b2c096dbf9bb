internal import HTTP

/// A stream without news says so often enough that nobody in between takes the connection for dead.
private let pulseInterval = Duration.seconds(10)

/// Writes what comes, as it comes, until it ends or the reader goes.
/// - Parameters:
///   - pulse: written at the beginning and every ten seconds; may be nothing.
///   - bytes: an element as it is written; nil to leave it out.
func follow<Element: Sendable>(
  _ elements: AsyncStream<Element>, to writer: HTTPBodyWriter, pulse: String,
  _ bytes: @escaping @Sendable (Element) -> [UInt8]?
) async throws {
  try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { for await element in elements { if let bytes = bytes(element) { try await writer.write(bytes) } } }
    group.addTask {
      while true {
        try await writer.write(pulse)
        try await Task.sleep(for: pulseInterval)
      }
    }
    // The first to end, whether it is the server that stops or the reader that went, ends the other.
    defer { group.cancelAll() }
    try await group.next()
  }
}

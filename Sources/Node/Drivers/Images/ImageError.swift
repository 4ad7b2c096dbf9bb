internal import Artifact
internal import Glibc
internal import HTTP
internal import Linux

/// Why an image could not be pulled, loaded or removed.
public struct ImageError: Error, Equatable, Sendable, CustomStringConvertible {
  /// What a caller decides on.
  public enum Kind: Sendable {
    /// A name or a setting is malformed.
    case invalid
    /// The registry or the archive has no such image.
    case notFound
    /// The credentials are missing or wrong.
    case denied
    /// The content is malformed, unsafe or too large, or the server cannot be trusted.
    case refused
    /// The content does not match its digest.
    case corrupt
    /// The registry or the network failed.
    case temporary
    /// The pull took longer than its timeout.
    case timedOut
    /// The store's file system is full.
    case noSpace
    /// The caller's task was cancelled.
    case cancelled
    /// This host failed.
    case system
  }

  /// What a caller decides on.
  public var kind: Kind
  /// What failed, on what, and what to do.
  public var message: String

  /// An error of one kind.
  public init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// Classifies an error of a lower module.
  init(_ error: any Error) {
    switch error {
    case let error as ImageError: self = error
    case let error as ArtifactError: self.init(error.kind == .refused ? .refused : .system, printable(error.message))
    case is CancellationError: self = .cancelled
    case let error as SystemError where [ENOSPC, EDQUOT].contains(error.errno.rawValue):
      self.init(.noSpace, "the disk of the image store is full (\(error.errno.name)): free space on it")
    case let error as HTTPClientError:
      switch error.kind {
      case .nameNotFound, .unreachable, .timedOut, .broken: self.init(.temporary, error.message)
      case .tls: self.init(error.isAboutCertificate ? .refused : .temporary, error.reason)
      case .malformedURL, .limit: self.init(.refused, error.message)
      case .cancelled: self = .cancelled
      case .other: self.init(.system, error.message)
      }
    default: self.init(.system, "\(error)")
    }
  }

  static let cancelled: ImageError = ImageError(.cancelled, "it was cancelled")

  /// Whether the same request may succeed later without a change to the job or the node's configuration.
  public var isRetryable: Bool { [.corrupt, .temporary, .timedOut, .noSpace].contains(kind) }

  /// The message alone.
  public var description: String { message }

  /// The same error with the operation or object in front of its message.
  func prefixed(_ context: String) -> ImageError { ImageError(kind, "\(context): \(message)") }
}

extension HTTPClientError {
  /// The message without its advice.
  var reason: String { message.byteSplit(";")[0] }

  /// Whether TLS failed over trust rather than over a broken handshake. libcurl tells only in its text.
  var isAboutCertificate: Bool { kind == .tls && reason.lowercased().byteSplit(" ").contains("certificate") }
}

/// Text from a registry or an image, made safe for a one-line message.
func printable(_ text: some StringProtocol, limit: Int = 300) -> String {
  let scalars = text.unicodeScalars.prefix(limit).map { $0.properties.generalCategory == .control ? " " : $0 }
  return String(String.UnicodeScalarView(scalars))
}

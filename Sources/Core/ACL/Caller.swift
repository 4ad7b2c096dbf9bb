public import Codec
public import Model

/// Who made a request, and what they may do.
public struct Caller: Sendable, CustomStringConvertible {
  /// Who it is.
  public enum Subject: Sendable {
    /// Nobody looked: ACLs are off, or the route is public.
    case unchecked
    /// The request has no token.
    case anonymous
    case token(Shared<ACLToken>)
    case workload(Workload)
  }

  /// Everybody, while ACLs are off.
  public static let unrestricted: Caller = Caller(.unchecked, rights: .all)
  /// The caller of a request before it is authenticated.
  public static let unknown: Caller = Caller(.unchecked, rights: .none)

  /// Who it is.
  public let subject: Subject
  /// What it may do.
  public let rights: Rights

  /// A caller with its rights.
  public init(_ subject: Subject, rights: Rights) { (self.subject, self.rights) = (subject, rights) }

  /// The caller's token, if it has one.
  public var token: ACLToken? { if case .token(let token) = subject { token.value } else { nil } }
  /// The caller's workload, if it is one.
  public var workload: Workload? { if case .workload(let workload) = subject { workload } else { nil } }
  /// Whether the request was authenticated, if only as anonymous.
  public var isChecked: Bool { if case .unchecked = subject { false } else { true } }
  /// Whether the request showed a management token. False while ACLs are off.
  public var hasManagementToken: Bool { isChecked && rights.isManagement }
  /// Whether the request showed a valid token or workload identity.
  public var isIdentified: Bool {
    switch subject {
    case .token, .workload: true
    case .unchecked, .anonymous: false
    }
  }

  /// When the token or identity expires; nil for never.
  public var expirationTime: Timestamp? {
    if case .token(let token) = subject { token.value.expirationTime } else { workload?.expirationTime }
  }

  /// The caller in a sentence, without any secret.
  public var description: String {
    switch subject {
    case .unchecked, .anonymous: "a request without a token"
    case .token(let token): "token \(token.value.accessorID)"
    case .workload(let workload):
      "workload \([workload.jobID, workload.group, workload.task].filter { !$0.isEmpty }.joined(separator: "/"))"
    }
  }
}

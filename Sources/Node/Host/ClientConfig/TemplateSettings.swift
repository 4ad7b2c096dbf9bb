package import Async
public import Codec
internal import Glibc
package import Model

/// The `client { template }` block: how all templates on a node read their sources.
public struct TemplateSettings: Record {
  /// How a source that fails is asked again.
  public struct Retry: Record {
    /// Failures in a row after which a first rendering is given up; 0 for never. A running task's never is.
    public var attempts: Int = 0
    /// The first pause. Each further one is twice as long.
    public var backoff: Nanoseconds = .milliseconds(250)
    /// The longest pause; 0 for an hour.
    public var maxBackoff: Nanoseconds = .seconds(8)

    /// Every field at its default.
    public init() {}

    /// The pauses after failures in a row.
    package var pauses: Backoff {
      let hour: Duration = .seconds(3600)
      let first: Duration = min(max(.nanoseconds(backoff.count), .milliseconds(10)), hour)
      let longest: Duration = maxBackoff.count > 0 ? min(.nanoseconds(maxBackoff.count), hour) : hour
      return Backoff(first: first, limit: max(first, longest))
    }

    /// Each field once, with its name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Attempts", &attempts)
      v.field(2, "Backoff", &backoff)
      v.field(3, "MaxBackoff", &maxBackoff)
    }
  }

  /// The times of a template's `wait` block, or bounds for them.
  public struct Wait: Record {
    /// False turns the block off.
    public var isEnabled: Bool = true
    /// Nil for none.
    public var min: Nanoseconds?
    /// Nil for none.
    public var max: Nanoseconds?

    /// Without effect.
    public init() {}

    /// Each field once, with its name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Enabled", &isEnabled)
      v.field(2, "Min", &min)
      v.field(3, "Max", &max)
    }
  }

  /// How far a Consul server that answers may be behind its leader; 0 to ask only the leader.
  public var maxStale: Nanoseconds = .hours(87_600)
  /// How long Consul may hold a blocking query. A Consul that hangs is noticed only when this is over.
  public var blockingWait: Nanoseconds = .seconds(20)
  /// For templates without a `wait` block.
  public var wait: Wait = Wait()
  /// What `wait` blocks are kept within.
  public var waitBounds: Wait = Wait()
  /// For Consul, and for the catalog that stands in for it.
  public var consulRetry: Retry = Retry()
  /// For Vault.
  public var vaultRetry: Retry = Retry()
  /// For the servers.
  public var nomadRetry: Retry = Retry()
  /// The functions that fail when they are called. A `*` stands for any text.
  public var deniedFunctions: [String] = ["plugin", "writeToFile"]
  /// Whether `source` and `file` may read the host's files.
  public var readsHostFiles: Bool = false
  /// Whether tasks without a Consul token of their own read with the agent's.
  public var usesClientConsulToken: Bool = true
  /// The lifetime of a Vault secret that states none; nil or 0 for one that depends on the secret's kind.
  public var vaultDefaultLease: Nanoseconds?

  /// Every field at its default.
  public init() {}

  /// What is wrong with the values.
  public var problems: [String] {
    var problems: [String] = []
    var durations: [(String, Nanoseconds?)] = [
      ("max_stale", maxStale), ("block_query_wait", blockingWait), ("vault_default_lease_duration", vaultDefaultLease),
    ]
    for (name, times) in [("wait", wait), ("wait_bounds", waitBounds)] {
      durations += [(name + ".min", times.min), (name + ".max", times.max)]
      if let least = times.min, let most = times.max, most.count > 0, least > most {
        problems.append("\(name): min must not be greater than max")
      }
    }
    for (name, retry) in [("consul_retry", consulRetry), ("vault_retry", vaultRetry), ("nomad_retry", nomadRetry)] {
      durations += [(name + ".backoff", retry.backoff), (name + ".max_backoff", retry.maxBackoff)]
      if retry.attempts < 0 { problems.append("\(name).attempts must not be negative") }
    }
    problems += durations.filter { ($0.1?.count ?? 0) < 0 }.map { "\($0.0) must not be negative" }
    return problems.map { "client.template." + $0 }
  }

  /// Whether `function_denylist` covers the function.
  package func denies(_ function: String) -> Bool {
    deniedFunctions.contains { fnmatch($0, function, FNM_NOESCAPE) == 0 }
  }

  /// The `wait` that holds on this node for a template with this one.
  package func effectiveWait(_ own: WaitConfig?) -> WaitConfig {
    var result: WaitConfig = own ?? WaitConfig()
    if own == nil, wait.isEnabled { (result.min, result.max) = (wait.min, wait.max) }
    guard waitBounds.isEnabled else { return result }
    if let least = waitBounds.min { result.min = max(result.min ?? .zero, least) }
    if let most = waitBounds.max, most.count > 0 {
      let given: Nanoseconds = result.max ?? .zero
      let implied: Nanoseconds = Nanoseconds(min(result.min?.count ?? 0, .max / 4) * 4)
      result.max = min(given.count > 0 ? given : implied, most)
    }
    return result
  }

  /// Each field once, with its name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "MaxStale", &maxStale)
    v.field(2, "BlockQueryWaitTime", &blockingWait)
    v.field(3, "Wait", &wait)
    v.field(4, "WaitBounds", &waitBounds)
    v.field(5, "ConsulRetry", &consulRetry)
    v.field(6, "VaultRetry", &vaultRetry)
    v.field(7, "NomadRetry", &nomadRetry)
    v.field(8, "FunctionDenylist", &deniedFunctions)
    v.field(9, "DisableSandbox", &readsHostFiles)
    v.field(10, "UseClientConsulToken", &usesClientConsulToken)
    v.field(11, "VaultDefaultLeaseDuration", &vaultDefaultLease)
  }
}

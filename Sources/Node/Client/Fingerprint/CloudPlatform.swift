internal import AWS
internal import Cloud
public import Codec
internal import Log
internal import Model

/// A block `client { fingerprint "env_aws" { … } }`.
public struct FingerprinterSettings: Record {
  /// `env_aws`, `env_gce` or `env_azure`.
  public var name: String = ""
  /// The pause between attempts at the start.
  public var retryInterval: Nanoseconds = .seconds(2)
  /// Attempts after the first; -1 for any number.
  public var retryAttempts: Int = 2
  /// Whether the agent refuses to start without the cloud's attributes.
  public var exitsOnFailure: Bool = false

  /// Every field at its default.
  public init() {}

  /// The list of fields.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "RetryInterval", &retryInterval)
    v.field(3, "RetryAttempts", &retryAttempts)
    v.field(4, "ExitOnFailure", &exitsOnFailure)
  }
}

/// The node's cloud attributes. They are read once, before the node registers, or later if that fails.
actor CloudPlatform {
  private let environment: CloudEnvironment = CloudEnvironment()
  private var fingerprint: CloudFingerprint?
  private var isPending: Bool = false

  /// - Throws: when a fingerprinter with `exit_on_failure` gives no attributes.
  func start(_ configuration: ClientConfiguration, work: BlockingWork, log: Logger) async throws(ClientError) {
    let name: String? = await work.run { [environment] () throws(Never) in environment.vendor.map { "env_\($0)" } }
    var problem: String = "the DMI data does not name that cloud, or its metadata service is turned off"
    if let name, configuration.usesFingerprinter(name) {
      let settings: FingerprinterSettings = configuration.fingerprinters.last { $0.name == name } ?? .init()
      var retries: Int = settings.retryAttempts
      while let failure = await read() {
        problem = failure.description
        log.warn("failed to read the cloud's metadata, will retry", (key: "error", value: problem))
        let pause: Duration = .nanoseconds(max(settings.retryInterval.count, 100_000_000))
        // The configured pause between attempts. Cancellation ends them.
        guard retries != 0, (try? await Task.sleep(for: pause)) != nil else { break }
        retries = max(retries - 1, -1)
      }
    }
    for block in configuration.fingerprinters where configuration.usesFingerprinter(block.name) {
      if !["env_aws", "env_gce", "env_azure"].contains(block.name) {
        log.warn("this fingerprint block has no effect", (key: "name", value: block.name))
      } else if block.exitsOnFailure, block.name != name || fingerprint == nil {
        throw ClientError(.system, "the fingerprinter \(block.name) has exit_on_failure and failed: \(problem)")
      }
    }
  }

  /// Tries again if the attributes are still missing.
  func refresh() async {
    if isPending { _ = await read() }
  }

  func describe(_ node: inout Node) {
    guard let fingerprint else { return }
    node.attributes.merge(fingerprint.attributes) { _, new in new }
    node.links.merge(fingerprint.links) { _, new in new }
  }

  private func read() async -> CloudError? {
    do {
      (fingerprint, isPending) = (try await CloudFingerprint(reading: environment), false)
      return nil
    } catch {
      isPending = true
      return error
    }
  }
}

internal import Async
package import ClientConfig
internal import Cloud
internal import Codec
package import Log
package import Model
package import Workload

/// The node's cloud attributes. They are read before the node registers and from time to time, since addresses can change.
package actor CloudPlatform {
  private let environment: CloudEnvironment = CloudEnvironment()
  private var fingerprint: CloudFingerprint?
  /// Nil on a host whose attributes are not read at all.
  private var nextRead: ContinuousClock.Instant?

  package init() {}

  /// - Throws: when a fingerprinter with `exit_on_failure` gives no attributes.
  package func start(_ configuration: ClientConfiguration, log: Logger) async throws(ClientError) {
    let name: String? = await BlockingPool.node.run { [environment] in environment.vendor.map { "env_\($0)" } }
    var problem: String = "the DMI data does not name that cloud, or its metadata service is turned off"
    if let name, configuration.usesFingerprinter(name) {
      let settings: FingerprinterSettings = configuration.fingerprinters.last { $0.name == name } ?? .init()
      var retries: Int = settings.retryAttempts
      while let failure = await read() {
        problem = failure.description
        log.warn("failed to read the cloud's metadata, will retry", ["error": problem])
        let pause: Duration = .nanoseconds(max(settings.retryInterval.count, 100_000_000))
        // The configured pause between attempts. Cancellation ends them.
        guard retries != 0, await sleep(for: pause) else { break }
        retries = max(retries - 1, -1)
      }
    }
    for block in configuration.fingerprinters where configuration.usesFingerprinter(block.name) {
      if !["env_aws", "env_gce", "env_azure"].contains(block.name) {
        log.warn("this fingerprint block has no effect", ["name": block.name])
      } else if block.exitsOnFailure, block.name != name || fingerprint == nil {
        throw ClientError(.system, "the fingerprinter \(block.name) has exit_on_failure and failed: \(problem)")
      }
    }
  }

  /// Reads again after a failure, or when the attributes are ten minutes old. A failure keeps the last ones.
  package func refresh() async {
    if let nextRead, nextRead <= .now { _ = await read() }
  }

  package func describe(_ node: inout Node) {
    guard let fingerprint else { return }
    node.attributes.merge(fingerprint.attributes) { _, new in new }
    node.links.merge(fingerprint.links) { _, new in new }
  }

  private func read() async -> CloudError? {
    do {
      (fingerprint, nextRead) = (try await CloudFingerprint(reading: environment), .now + .seconds(600))
      return nil
    } catch {
      nextRead = .now
      return error
    }
  }
}

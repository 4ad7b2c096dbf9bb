import Codec
import Lifecycle
import Model
import Promises
import Workload

/// Stands in for `DriverHook`: pulls the main task's image, and agrees with the servers on its digest.
extension SimulatedRunner {
  /// How long a node waits for the servers to name a digest, before it follows the tag.
  private static let imageAgreementTimeout: Milliseconds = 15_000

  private var wantedImage: String? {
    plan.group.pinnedImages[GroupShape.image] ?? allocation.agreedImages[GroupShape.image]
  }

  private var needsAgreement: Bool {
    let isAlone: Bool =
      shape.kind == .service && shape.groups.count == 1 && !shape.hasLifecycle && plan.group.count ?? 1 <= 1
    return !isAlone && !allocation.deploymentID.isNone && mainTask?.attempt == 0
  }

  func pullImage(then proceed: @escaping (SimulatedRunner) -> Void) {
    guard group.isContainer else { return proceed(self) }

    // The first start of a standby does not ask the registry again.
    let hasImage: Bool = isPrepared && mainTask?.attempt == 0
    if !hasImage { image = wantedImage ?? world.latestImage }
    report()

    let deadline: Milliseconds = world.now + (needsAgreement && !hasImage ? Self.imageAgreementTimeout : 0)
    when { runner in
      runner.wantedImage != nil || runner.world.now >= deadline || runner.mainTask?.killAsked == true
    } then: { runner in
      runner.image = runner.wantedImage ?? runner.image
      proceed(runner)
    }
  }
}

internal import Async
internal import TemplateEngine

/// The memory and the threads that all renderings of a node share.
///
/// A rendering first gets a small allowance, which nearly all templates stay within. One that needs more starts again with
/// the large allowance, of which there is one. So the sum is bounded, and large templates never hold up small ones.
final class RenderingBudget: Sendable {
  /// What a rendering may use, and how many run at once with that.
  struct Allowance: Sendable {
    let memory: Int
    let steps: Int
    /// The longest source that is parsed.
    let sourceBytes: Int
    let turns: FairTurns

    /// The limits of a rendering on the calling thread.
    var limits: TemplateLimits {
      var limits: TemplateLimits = TemplateLimits(steps: steps)
      (limits.memory, limits.allocatedBytes) = (memory, ThreadMemory.meter())
      return limits
    }
  }

  private static let smallMemory: Int = 8 << 20
  private static let largeMemory: Int = 256 << 20
  private static let smallAtOnce: Int = 8
  /// The engine's own limit of nesting is for a stack of this size.
  private static let pool: BlockingPool = BlockingPool(named: "template", threads: 16, stackBytes: 4 << 20)

  private let small: Allowance = Allowance(
    memory: smallMemory, steps: 200_000, sourceBytes: 256 << 10, turns: FairTurns(atOnce: smallAtOnce))
  private let large: Allowance = Allowance(
    memory: largeMemory, steps: TemplateLimits().steps, sourceBytes: .max, turns: FairTurns(atOnce: 1))

  /// Runs `render` on a thread, again if it says that its allowance was too small. Nil if the task is cancelled before.
  func run<Value: Sendable>(
    for owner: FairTurns.Owner, _ render: @escaping @Sendable (Allowance) -> (value: Value, needsMore: Bool)
  ) async -> Value? {
    func attempt(_ allowance: Allowance) async -> (value: Value, needsMore: Bool)? {
      await allowance.turns.take(for: owner) { await Self.pool.run { render(allowance) } }
    }
    if let first = await attempt(small), !first.needsMore { return first.value }
    return await attempt(large)?.value
  }
}

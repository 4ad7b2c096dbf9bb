package import Async

extension BlockingPool {
  /// For the short file work of a node's allocations. Few threads: a hundred tasks that start together share one disk.
  package static let node: BlockingPool = BlockingPool(named: "node", threads: 4)
}

internal import Async
internal import ClientConfig
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Workload

// Kernels limit the disk that a directory takes only where file systems have project quotas, which many have not: so the
// agent looks from time to time, and ends the tasks of an allocation that takes more than its `ephemeral_disk` says.
extension AllocationRunner {
  private var unlinkedFiles: UnlinkedFiles {
    UnlinkedFiles(
      tasks: handles.values.filter { $0.pid > 0 }.map { Int32(clamping: $0.pid) },
      group: context.configuration.supervisorCgroup)
  }

  /// Jobs written for Docker do not expect a container's writable layer to count.
  private var containerLayers: [String] { machine.order.map { directory.task($0).containers } }

  /// Looks until the allocation has ended or has been found to take too much.
  nonisolated func watchDisk(limitMB: Int) -> Task<Void, Never> {
    Task { [weak self, path = directory.path] in
      let limit = UInt64(clamping: limitMB) << 20
      var pause = Duration.seconds(2)
      while await sleep(for: pause) {
        let unlinked = await self?.unlinkedFiles
        let containers: [String] = await self?.containerLayers ?? []
        let (used, took) = await BlockingPool.node.run { () -> (UInt64?, Int64) in
          let began = Clock.monotonicNanoseconds
          // One that is being deleted takes nothing.
          let used: UInt64?
          do throws(SystemError) {
            used = try DiskUse.bytes(below: path, unlinked: unlinked, excluding: containers)
          } catch { used = 0 }
          return (used, Clock.monotonicNanoseconds - began)
        }
        if used.map({ $0 > limit }) ?? true {
          await self?.diskExceeded(used: used, limitMB: limitMB)
          return
        }
        pause = DiskUse.interval(afterNanoseconds: took)
      }
    }
  }
}

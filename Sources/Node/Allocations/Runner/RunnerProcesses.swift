internal import ClientConfig
internal import Drivers
package import Workload

extension AllocationRunner {
  package func processes(of name: String) -> TaskProcesses? {
    guard let handle = handles[name], handle.pid > 0, driver(of: name)?.capabilities.isExternal == false else {
      return nil
    }
    return TaskProcesses(id: handle.id, runtimeDirectory: context.configuration.runtimeDirectory)
  }
}

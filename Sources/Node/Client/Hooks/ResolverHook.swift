internal import Codec
internal import Drivers
internal import Model

/// Writes a task's `/etc/hosts` and `/etc/resolv.conf`.
final class ResolverHook: TaskHook {
  static let name: String = "resolver"

  private var network: TaskNetwork = TaskNetwork()

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    let files = try files(of: task, in: runner)
    // Beside the overlay layers, which only root can reach. No layer has a name with "%n" in it.
    let folder = runner.directory.task(task.name).layers + "/%network"
    do throws(ClientError) {
      network = try await runner.context.networks.write(files, into: folder)
    } catch {
      throw .setup(error.message)
    }
    // A file that the job renders itself wins.
    guard task.driver.capabilities.isolation == .image, !files.request.hasImageRoot else { return }
    let rendered = task.spec.templates.map { ($0.destPath ?? "").split(separator: "/").filter { $0 != "." } }
    if rendered.contains(["etc", "hosts"]) { network.hostsFile = nil }
    if rendered.contains(["etc", "resolv.conf"]) { network.resolverFile = nil }
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    guard let files = try? files(of: task, in: runner) else { return }
    await runner.context.networks.resumeRelay(for: files)
  }

  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError) {
    start.network = network
  }

  private func files(of task: HookTask, in runner: isolated AllocationRunner) throws(HookFailure) -> ResolverFiles {
    let (shared, own) = (runner.hook(NetworkHook.self), runner.hook(TaskNetworkHook.self, of: task.name))
    var files = ResolverFiles()
    files.group = shared?.block ?? NetworkResource()
    files.request = try runner.networkRequest(of: task)
    files.network = own?.owner == .group ? shared?.network : own?.own
    files.isOnHost = own?.owner == .host
    files.shortID = String(runner.id.description.prefix(8))
    if !files.request.extraHosts.isEmpty { files.gateway = runner.context.networks.gateway }
    files.servesDNS = runner.plan.ports.contains { files.network?.containerPort(of: $0) == 53 }
    files.answersCatalog = runner.context.networks.dns.answersCatalog
    return files
  }
}

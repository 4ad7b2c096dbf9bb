internal import Codec
package import Drivers
internal import Model
internal import Services
package import Workload

/// Writes a task's `/etc/hosts` and `/etc/resolv.conf`, and keeps the latter current while the task runs.
package final class ResolverHook: TaskHook {
  package static let name: String = "resolver"

  private let networks: ClientNetworks
  private var network: TaskNetwork = TaskNetwork()
  /// What the current attempt's files are made from; nil if its `resolv.conf` needs no updates.
  private var followed: ResolverFiles?
  private var updates: Task<Void, Never>?

  package init(_ networks: ClientNetworks) { self.networks = networks }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let files = try files(of: task, in: context)
    let folder: String = Self.folder(in: context.directory.task(task.name))
    // No task can be named after its allocation's id.
    let shared: String = "\(context.directory.path)/\(AllocationDirectory.layersName)/.network-\(context.id)"
    do throws(ClientError) {
      network = try await networks.write(files, into: folder, shared: shared)
    } catch {
      throw .setup(error.message)
    }
    followed = files.followsHost && (Self.hasCopy(task) || network.resolverFile != nil) ? files : nil
    // A file that the job renders itself wins.
    guard task.driver.capabilities.isolation == .image, !files.request.hasImageRoot else { return }
    let rendered: [TaskPlace] = task.spec.templates.compactMap { context.place(of: $0.destPath ?? "", in: task) }
    for (name, file) in [("hosts", \TaskNetwork.hostsFile), ("resolv.conf", \.resolverFile)] {
      if rendered.contains(TaskPlace(names: ["etc", name[...]])) {
        network[keyPath: file] = nil
      } else if network[keyPath: file] == nil {
        let copy: String = "\(folder)/\(name)"
        do throws(ClientError) {
          if let target = try await networks.copyIfLinked("/etc/\(name)", to: copy) {
            network.linkedFiles[target] = copy
          }
        } catch {
          throw .setup(error.message)
        }
      }
    }
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    guard let files = try? files(of: task, in: context) else { return }
    await networks.resumeRelay(for: files)
    followed = files.followsHost && (Self.hasCopy(task) || files.dependsOnHostResolver) ? files : nil
  }

  package func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    guard let followed, updates == nil else { return }

    let directories: TaskDirectories = context.directory.task(task.name)
    let file: MountedResolverFile = .init(
      path: Self.folder(in: directories) + "/resolv.conf", containers: directories.containers)
    let driver: (any SupervisedDriver)? = task.driver as? any SupervisedDriver
    updates = Task { [networks] in await networks.keepCurrent(file, for: followed, of: driver) }
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    followed = nil
    updates?.cancel()
    // An update that is under way must not meet the next attempt's file, or a network that is gone.
    await updates?.value
    updates = nil
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    try await exited(task, in: context)
  }

  package func detach() { updates?.cancel() }

  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext)
    throws(ClientError)
  {
    start.network = network
  }

  /// Whether the task's root has at most a copy of the host's file.
  private static func hasCopy(_ task: HookTask) -> Bool { task.driver.capabilities.isolation == .image }

  /// Beside the overlay layers, which only root can reach. No layer has a name with "%n" in it.
  private static func folder(in directories: TaskDirectories) -> String { directories.layers + "/%network" }

  private func files(of task: HookTask, in context: isolated any HookContext) throws(HookFailure) -> ResolverFiles {
    let (shared, own) = (context.results, context.results(of: task.name))
    var files = ResolverFiles()
    files.group = shared.networkBlock
    files.request = try context.networkRequest(of: task)
    files.network = own.networkOwner == .group ? shared.network : own.network
    files.isOnHost = own.networkOwner == .host
    files.shortID = String(context.id.description.prefix(8))
    files.isInGroup = own.networkOwner == .group
    if files.isInGroup, files.network != nil { files.localNames = context.plan.group.localNames }
    let sidecarHosts: [String] = context.plan.group.services
      .flatMap { $0.connect?.sidecarTask?.config["extra_hosts"]?.arrayValue ?? [] }.compactMap(\.stringValue)
    if !sidecarHosts.isEmpty { files.sidecarHosts = context.interpolation(for: task)(sidecarHosts) }
    if !files.extraHosts.isEmpty { files.gateway = networks.gateway }
    files.servesDNS = context.plan.ports.contains { files.network?.containerPort(of: $0) == 53 }
    files.answersCatalog = networks.dns.answersCatalog
    files.hasPolicy = context.plan.namespace.egressMode != .allow
    return files
  }
}

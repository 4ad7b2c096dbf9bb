internal import Codec
internal import Model
internal import Net
internal import Workload

extension HookContext {
  /// Why a standby does not even try an artifact: a download that succeeds now could bring other files than one at the start.
  func causeToDefer(_ artifact: TaskArtifact, of task: HookTask) -> Deferral.Cause? {
    let suppliers: Suppliers = suppliers(of: task)
    if results(of: task.name).lacksVariables { return .laterVariables }
    if suppliers.awaitsAddress(Interpolation.names(in: JSON.text(artifact))) { return .ownAddress }
    if plan.preparationMode == .strict { return nil }

    // A prefix such as `git::` only selects the protocol.
    let source: String = interpolation(for: task)(artifact.getterSource ?? "")
    let prefix: Substring = source.prefix { $0.isLetter || $0.isNumber }
    let hasPrefix: Bool = source.dropFirst(prefix.count).hasPrefix("::")
    let url: URLParts = .init(String(source.dropFirst(hasPrefix ? prefix.count + 2 : 0)))
    if plan.isServedByJob(url) { return .ownServer }

    // An earlier task may publish a newer file under the same address, or clear the shared directory.
    let isShared: Bool = suppliers.destination(of: artifact)?.isWithin(.shared) == true
    return artifact.hasFixedContent(at: url) && !isShared ? nil : suppliers.ofDownloads
  }
}

extension TaskArtifact {
  /// Whether the job gives its digest. One that is read from a file may change with it.
  fileprivate func hasFixedContent(at url: URLParts) -> Bool {
    let key: String = "checksum"
    let inQuery: String? = url.query?.split(atASCII: "&").first { $0.hasPrefix(key + "=") }
      .map { String($0.dropFirst(key.count + 1)) }
    guard let checksum = getterOptions[key] ?? inQuery else { return false }
    return !checksum.isEmpty && !checksum.hasPrefix("file")
  }
}

extension AllocationPlan {
  /// Whether an address is a port of another task of the allocation, or a static port or a service of another group.
  fileprivate func isServedByJob(_ url: URLParts) -> Bool {
    guard let address = HostPort.split(url.hostAndPort) else { return false }
    let otherGroups: [TaskGroup] = job.taskGroups.filter { $0.name != group.name }

    let ownPorts: [Int] = group.tasks.count > 1 ? ports.map(\.hostPort) : []
    let staticPorts: [Int] = otherGroups.flatMap(\.networks).flatMap(\.reservedPorts).map(\.value)
    if let port = address.port.flatMap({ UInt16($0) }), (ownPorts + staticPorts).contains(Int(port)) { return true }

    let labels: [Substring] = address.host.split(atASCII: ".")
    guard let marker = labels.firstIndex(of: "service"), marker > 0 else { return false }
    let services: [Service] = otherGroups.flatMap { $0.services + $0.tasks.flatMap(\.services) }
    return services.contains { $0.name == labels[marker - 1] }
  }
}

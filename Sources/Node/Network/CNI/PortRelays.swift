internal import CNIPlugins
internal import Codec
internal import Glibc
internal import Linux

/// Starts and stops the processes that serve `RelayedPort`s: at most one for an attachment. They outlive the agent.
struct PortRelays: Sendable {
  let settings: NetworkSettings

  private func lockPath(_ id: String) -> String { "\(settings.stateDirectory)/relays/\(id)" }

  /// Returns whether a process had to be started.
  @discardableResult
  func ensure(_ record: AttachmentRecord) throws -> Bool {
    let ports: [RelayedPort] = record.relayedPorts
    let path: String = lockPath(record.id)
    guard let first = ports.first, PortRelay.holder(ofLock: path) == nil else { return false }
    let purpose: String = "relay \(first.listener) to \(first.target)"
    guard let program = settings.bundledPlugins, Files.exists(program) else {
      throw CNIError(.unavailable, "cannot \(purpose): install serai-cni beside serai")
    }
    try Files.makeDirectories(Files.parent(of: path), permissions: 0o700)
    var child: ChildProcess = ChildProcess(
      path: program, arguments: ["serai-cni", "relay", path] + ports.map(\.argument))
    child.environment["INVOCATION_ID"] = settings.environment["INVOCATION_ID"]
    (child.successMarker, child.timeout) = (Array(PortRelay.readyMarker.utf8), settings.pluginTimeout)
    let outcome: ChildProcess.Outcome = try child.run()
    guard outcome.succeeded else {
      let said: String = String(decoding: outcome.errors.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
      throw CNIError(.other, "cannot \(purpose): the relay \(outcome.ending): \(said)")
    }
    return true
  }

  /// Returns when its ports are free.
  func stop(_ id: String) throws {
    let path: String = lockPath(id)
    guard Files.exists(path) else { return }
    // Asked twice, so that the handle is not of a later process with the same number.
    if let pid = PortRelay.holder(ofLock: path), let process = try? ProcessHandle.open(pid: pid),
      PortRelay.holder(ofLock: path) == pid, (try? process.signal(SIGKILL)) != nil
    {
      _ = try poll(process.descriptor, .readable, timeoutMilliseconds: 5000)
    }
    try Files.remove(path)
  }
}

extension AttachmentRecord {
  /// Whether anything acts on its ports.
  var mapsPorts: Bool {
    request.mode == .bridge || list?.plugins.contains { $0.config["capabilities"]?["portMappings"] == true } == true
  }

  fileprivate var relayedPorts: [RelayedPort] {
    guard mapsPorts, request.ports.contains(where: { $0.specificAddress != nil }) else { return [] }
    let made: Attachment = attachment(namespacePath: "")
    return RelayedPort.all(of: request.ports, to: [made.address, made.addressIPv6].compactMap { $0 })
  }
}

internal import Images
internal import Isolation
internal import Linux

/// Looks for what a container's start needs: its mounts' sources, devices, user and program. Calls block.
struct ContainerCheck {
  let task: TaskStart
  let config: ContainerConfig
  let settings: ContainerSettings
  /// Nil while the image is deferred.
  let image: Image?

  func missing(expecting expected: ExpectedFiles) throws(DriverError) -> [MissingInput] {
    let translation: ContainerSandbox = .init(
      task: task, config: config, settings: settings, image: image?.configuration ?? ImageConfiguration(),
      layers: image?.layers ?? [])

    // A standby has neither the ids nor the network for its whole sandbox.
    var sandbox: Sandbox = .init(command: image == nil ? Command("") : try translation.command())
    sandbox.root = Root(taskDirectory: task.directories.task, layersDirectory: task.containerLayer, entries: [])
    sandbox.root?.image = ImageRoot(layers: translation.layers)
    sandbox.mounts = try translation.mounts(network: [], hasOwnIDs: false)
    let check: StartCheck = .init(sandbox, expecting: expected)

    var found: [MissingInput?] = [missingDevice]
    for (index, entry) in config.mounts.enumerated() where entry.source != .anonymous {
      let mount: Mount = try entry.mount(of: task, number: index, settings)
      if !entry.isCreated || mount.isOfDaemonSocket { found.append(check.source(of: mount)) }
    }

    if let image {
      found += [missing(user: try translation.user(), in: image, check), check.program]
    }
    return found.compactMap(\.self)
  }

  private var missingDevice: MissingInput? {
    do throws(SystemError) {
      _ = try ContainerDevices(for: task, config, settings, bound: [])
      return nil
    } catch {
      return MissingInput(
        "task \"\(task.taskName)\": \(error)", hostPaths: config.devices.map(\.source), isInMount: true)
    }
  }

  private func missing(user: String, in image: Image, _ check: StartCheck) -> MissingInput? {
    // Only the container can follow a link, or read what is mounted there.
    let paths: [String] = image.layers.flatMap { [$0 + "/etc", $0 + Accounts.passwdPath] }
    let isLinked: Bool = paths.contains { (try? FileStatus.of($0, followLink: false).kind) == .symbolicLink }
    let isMounted: Bool = config.mounts.contains { Accounts.passwdPath.path(below: $0.target) != nil }
    if isLinked || isMounted { return nil }

    let accounts: Accounts = .init(passwd: ImageIDs(of: image).passwd, group: [])
    guard accounts.account(inImage: String(user.prefix { $0 != ":" })) == nil else { return nil }
    return check.missing(
      "the image's /etc/passwd has no user \"\(user)\": use a name of the image or a decimal id",
      at: [Accounts.passwdPath])
  }
}

extension Mount {
  /// The start does not create such a source.
  fileprivate var isOfDaemonSocket: Bool { if case .bind(let path) = source { path.isDaemonSocket } else { false } }
}

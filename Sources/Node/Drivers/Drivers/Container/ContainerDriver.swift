internal import Async
public import Codec
public import Images
internal import Isolation
internal import Linux
internal import Model
public import Net

/// `docker` and `podman`: a container image in the same sandbox as `exec`, without a daemon.
public struct ContainerDriver: SupervisedDriver {
  /// See `TaskDriver`.
  public var name: String { settings.driver }
  /// See `TaskDriver`.
  public let capabilities: DriverCapabilities = {
    var capabilities = DriverCapabilities(isolation: .image, executesCommands: true)
    (capabilities.runsImages, capabilities.preparesTasks) = (true, true)
    return capabilities
  }()
  /// See `SupervisedDriver`.
  public let tasks: SupervisedTasks
  private let settings: ContainerSettings
  private let images: ImageStore

  /// A driver that starts its tasks through `link`.
  public init(link: SupervisorLink, settings: ContainerSettings, images: ImageStore) {
    tasks = SupervisedTasks(driver: settings.driver, link: link, refuses32BitPrograms: !settings.allows32BitPrograms)
    self.settings = settings
    self.images = images
  }

  /// See `TaskDriver`.
  public func fingerprint() async -> DriverFingerprint {
    if let problem = settings.problem { return .absent(problem) }
    if !settings.allowsHostIDs, let problem = settings.userNamespaceProblem {
      return .absent("allow_host_userns = false, and this host cannot map ids: \(problem)")
    }
    let hasGVisor: Bool = await BlockingPool.shared.run { [settings] in (try? GVisorRuntime.program(settings)) != nil }
    return await supervisedFingerprint(settings.attributes(hasGVisor: hasGVisor))
  }

  /// See `TaskDriver`.
  public func validate(_ config: JSONObject) throws(DriverError) { _ = try ContainerConfig(config, settings) }

  /// See `TaskDriver`.
  public func networkRequest(_ config: JSONObject) throws(DriverError) -> TaskNetworkRequest {
    try ContainerConfig(config, settings).network
  }

  /// Pulls or loads the image. Every attempt is a new container, so the earlier ones' writable layers go.
  public func prepare(
    _ task: TaskPreparationRequest, progress: @escaping @Sendable (String) -> Void
  ) async throws(DriverError) -> TaggedImage? {
    let config: ContainerImageConfig = try ContainerConfig(task.config, settings).image
    let holder: String = Self.holder(task.allocationID, task.taskName)
    try await Self.blocking("remove the previous container") { () throws(SystemError) in
      try ContainerDirectory.removeAll(task.directories)
    }
    let source: ImageSource = try await Self.imageResult { () async throws(ImageError) in try config.source() }
    switch source {
    case .registry(let reference):
      return try await Self.imageResult { () async throws(ImageError) in
        try await pull(request(for: reference, config, task.dialGuard), for: task, progress: progress)
      }
    case .archive(let path, let imageName):
      let file: OpenFile = try await open(archive: path, for: task)
      progress("Loading image from \(path)")
      _ = try await Self.imageResult { () async throws(ImageError) in
        try await images.load(file, name: imageName, holder: holder)
      }
      return nil
    }
  }

  private func request(for reference: ImageReference, _ config: ContainerImageConfig, _ dialGuard: DialGuard?)
    -> PullRequest
  {
    var request: PullRequest = PullRequest(reference)
    if config.forcesPull { request.policy = .always }
    request.credentials = config.credentials
    request.ignoresAuthFailure = config.ignoresAuthFailure
    request.verifiesTLS = config.verifiesTLS
    request.dialGuard = dialGuard
    request.timeout = .nanoseconds(config.timeout.count)
    return request
  }

  private func pull(
    _ request: PullRequest, for task: TaskPreparationRequest, progress: @escaping @Sendable (String) -> Void
  ) async throws(ImageError) -> TaggedImage? {
    let (name, holder): (String, String) = (
      request.reference.description, Self.holder(task.allocationID, task.taskName)
    )
    var request: PullRequest = request
    let isLatest: Bool = request.reference.isLatest
    let isTag: Bool = request.reference.digest == nil && request.reference.id == nil
    if task.refreshesAllTags, isTag, request.policy == .ifMissing { request.policy = .refresh }

    // Docker follows `latest` from one start to the next. For any other tag, only a new job version asks the registry.
    var kept: String?
    if request.policy == .refresh, !isLatest || self.name == "podman", await !images.isLoaded(request.reference) {
      kept = task.earlierDigests[name]
    }
    if let digest = task.digests[name] ?? kept {
      do throws(ImageError) {
        _ = try await images.pull(request, at: digest, holder: holder) { progress($0.description) }
        return TaggedImage(name: name, digest: digest)
      } catch {
        guard error.kind == .notFound, !task.insistsOnDigest else { throw error }
        progress("The registry does not have \(name)@\(digest) any more: using the tag")
      }
    }

    // People deploy `latest` by stopping and starting its job, so that start must not succeed with the old image.
    request.fallbackDigest = task.earlierDigests[name] ?? (isLatest ? nil : task.repeatedDigests[name])
    if request.fallbackDigest == nil, !isLatest, task.isFirstVersion {
      // It replaces no image, so it cannot pass for a deployment of a push. Nodes without their registry can still begin jobs.
      request.fallbackDigest = await images.cachedDigest(of: request.reference)
    }
    request.generation = task.generation
    request.reusesAnswer = task.isLaunch && !isLatest
    let image: Image = try await images.pull(request, holder: holder) { progress($0.description) }
    guard request.reference.digest == nil else { return nil }
    return await images.digest(of: image, taggedAs: request.reference).map { TaggedImage(name: name, digest: $0) }
  }

  /// See `TaskDriver`.
  public func lookUpImage(_ config: JSONObject, guardedBy dialGuard: DialGuard?) async throws(DriverError)
    -> TaggedImage?
  {
    let image: ContainerImageConfig = try ContainerConfig(config, settings).image
    return try await Self.imageResult { () async throws(ImageError) in
      guard case .registry(let reference) = try image.source(), reference.digest == nil, reference.id == nil else {
        return nil
      }
      return try await images.lookUp(request(for: reference, image, dialGuard)).map {
        TaggedImage(name: reference.description, digest: $0)
      }
    }
  }

  /// See `TaskDriver`.
  public func imageArchive(_ config: JSONObject, in directories: TaskDirectories) -> String? {
    guard case .archive(let path, _)? = try? ContainerConfig(config, settings).image.source() else { return nil }
    return (path.isAbsolutePath ? path : directories.task + "/" + path).normalizedPath
  }

  /// See `TaskDriver`.
  public func checkStart(_ task: TaskStart, expecting expected: ExpectedFiles) async throws(DriverError)
    -> [MissingInput]
  {
    let config: ContainerConfig = try ContainerConfig(task.config, settings)
    // While a new image is written out, the stop and the start would wait for the file system's journal.
    await images.waitUntilSynced(for: .seconds(3))
    let image: Image? = await images.image(heldBy: Self.holder(task.allocationID, task.taskName))

    return try await BlockingPool.mounts.run { [settings] () throws(DriverError) in
      try ContainerCheck(task: task, config: config, settings: settings, image: image).missing(expecting: expected)
    }
  }

  /// See `TaskDriver`.
  public func resize(_ handle: TaskHandle, to task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config: ContainerConfig = try ContainerConfig(task.config, settings)
    let translation: ContainerSandbox = .init(
      task: task, config: config, settings: settings, image: ImageConfiguration(), layers: [])
    return try await tasks.resize(handle, to: translation.limits())
  }

  /// See `TaskDriver`.
  public func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle {
    let config = try ContainerConfig(task.config, settings)
    guard let image = await images.image(heldBy: Self.holder(task.allocationID, task.taskName)) else {
      throw DriverError(.system, "the image \(config.image.name) is no longer on this node: the next start pulls it")
    }
    let made: (sandbox: Sandbox, notes: [String], volumes: [OpenFile]) = try await BlockingPool.mounts.run {
      [settings] () throws(DriverError) in
      try Self.makeSandbox(task, config, settings, image)
    }
    let stopSignal: Int32 = ContainerSandbox.signal(image.configuration.stopSignal, named: SignalNames.number) ?? 15
    var request: TaskStart = task
    request.killSignal = task.killSignal ?? stopSignal
    if !settings.collectsLogs { request.logs.disabled = true }
    var handle: TaskHandle = try await tasks.start(
      request, sandbox: made.sandbox, notes: made.notes, volumes: made.volumes)
    handle.stopSignal = Int(stopSignal)
    handle.state = ["image": image.id.description]
    if config.security.usesGVisor { handle.state["runtime"] = GVisorRuntime.name }
    return handle
  }

  /// See `TaskDriver`.
  public func signal(_ handle: TaskHandle, _ signal: Int32) async throws(DriverError) {
    if let refusal = handle.refusal(ofSignal: signal) { throw DriverError(.unsupported, refusal) }
    try await tasks.signal(handle, signal)
  }

  /// The entries of `NVIDIA_VISIBLE_DEVICES` of a prepared task: none for the driver alone, nil for nothing at all.
  public func namedGPUs(allocation: Identifier, task: String, environment: [String]) async -> [String]? {
    let image: Image? = await images.image(heldBy: Self.holder(allocation, task))
    return ToolkitVariables((image?.configuration.environment ?? []) + environment, isOfImage: true).namedGPUs
  }

  /// Lets go of the image and removes the writable layer.
  public func cleanUp(allocation: Identifier, task: String, directories: TaskDirectories) async throws(DriverError) {
    await images.release(holder: Self.holder(allocation, task))
    try await Self.blocking("remove the container") { () throws(SystemError) in
      try ContainerDirectory.removeAll(directories)
    }
  }

  /// Blocks.
  private static func makeSandbox(
    _ task: TaskStart, _ config: ContainerConfig, _ settings: ContainerSettings, _ image: Image
  ) throws(DriverError) -> (sandbox: Sandbox, notes: [String], volumes: [OpenFile]) {
    var task: TaskStart = task
    var host = try ContainerHost(for: task, config, settings)
    host.imageIDs = ImageIDs(of: image)
    try task.survey(config, settings)
    let translation = ContainerSandbox(
      task: task, config: config, settings: settings, image: image.configuration, layers: image.layers,
      host: host)
    var made: (sandbox: Sandbox, notes: [String]) = try translation.make()
    translation.host.devices.grant(to: &made.sandbox)
    made.notes += translation.host.devices.notes
    made.notes += try ContainerGates.enforce(on: &made.sandbox, of: task, settings)
    if config.security.usesGVisor { made.notes += try GVisorRuntime.apply(to: &made.sandbox, of: task, settings) }
    var labels = JSONObject()
    for (name, value) in translation.labels.sorted(by: { $0.key < $1.key }) { labels[name] = .string(value) }
    let description: JSONValue = [
      "Image": .string(config.image.name), "ImageID": .string(image.id.description), "Labels": .object(labels),
    ]
    do throws(SystemError) {
      try ContainerDirectory.create(
        for: task, mounts: made.sandbox.mounts, hostname: made.sandbox.hostname ?? translation.host.name,
        description: description)
      try task.directories.secretsMount?.openToAllUsers()
    } catch {
      throw DriverError(.system, "create the container of task \"\(task.taskName)\": \(error)")
    }
    let handedOver: [Mount] = made.sandbox.mounts.dropFirst().filter { $0.source == .handedOver }
    return (made.sandbox, made.notes, handedOver.compactMap { translation.host.fileSystems[$0.target] })
  }

  /// Opens an archive in the allocation's directory without following links, or one of the host where volumes are enabled.
  private func open(archive path: String, for task: TaskPreparationRequest) async throws(DriverError) -> OpenFile {
    let directories: TaskDirectories = task.directories
    let full: String = (path.isAbsolutePath ? path : directories.task + "/" + path).normalizedPath
    let inside: String? = full.path(below: directories.allocation.normalizedPath)
    guard inside != nil || settings.allowsVolumes && !task.isStrict else {
      throw DriverError(
        .configuration,
        "the image archive \(path) lies outside the allocation's directory: fetch it with an artifact block, "
          + (task.isStrict ? "because strict isolation allows no host path" : "or enable volumes on this node"))
    }
    return try await Self.blocking("open the image archive") { () throws(SystemError) in
      let flags: OpenFlags = [.readOnly, .nonBlocking, .noControllingTerminal]
      let file: OpenFile
      if let inside {
        file = OpenFile(try FileDescriptor.open(directories.allocation, [.path]).open(beneath: inside, flags))
      } else {
        file = OpenFile(try FileDescriptor.open(full, flags))
      }
      guard try file.descriptor.status().kind == .regular else {
        throw SystemError("read", path, .invalidArgument, advice: "it must be a regular file")
      }
      return file
    }
  }

  /// Who holds the task's image in the store.
  private static func holder(_ allocation: Identifier, _ task: String) -> String { "\(allocation)/\(task)" }

  private static func imageResult<Value>(_ body: () async throws(ImageError) -> Value) async throws(DriverError)
    -> Value
  {
    do throws(ImageError) {
      return try await body()
    } catch {
      throw DriverError(error.isRetryable ? .system : .configuration, error.message)
    }
  }

  private static func blocking<Value: Sendable>(
    _ what: String, _ body: @escaping @Sendable () throws(SystemError) -> Value
  ) async throws(DriverError) -> Value {
    try await BlockingPool.mounts.run { () throws(DriverError) in
      do throws(SystemError) { return try body() } catch { throw DriverError(.system, "\(what): \(error)") }
    }
  }
}

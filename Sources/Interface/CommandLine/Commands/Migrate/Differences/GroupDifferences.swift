internal import Codec
internal import Model

/// The differences of scheduling, networks, services and volumes.
extension JobDifference {
  static let ofGroups: [JobDifference] = ofScheduling + ofNetworks + ofVolumes

  private static let ofScheduling: [JobDifference] = {
    let scheduling = Section("Scheduling")
    return [
      scheduling.group(
        say: "a replacement that needs its ports, cores or devices waits until the old allocation has ended"
      ) { group, _ in
        !group.staticPorts.isEmpty
          || group.tasks.contains { ($0.resources?.cores ?? 0) > 0 || $0.resources?.devices.isEmpty == false }
      },
      scheduling.group(
        say: "in an update, artifacts may be fetched before its prestart tasks run"
      ) { group, job in
        job.isLongRunning && group.tasks.contains { $0.lifecycle?.hook == "prestart" && $0.kind.isEmpty }
          && group.tasks.contains { !$0.artifacts.isEmpty }
      },
      scheduling.group(say: "a revert returns to the image's recorded digest, not to its tag") {
        group, _ in
        group.update?.autoRevert == true && group.tasks.contains(where: \.isContainer)
      },
      Section("Templates").group(
        say: "a changed variable, key or secret restarts max_parallel allocations at a time"
      ) { group, job in
        job.rollingUpdate(of: group) != nil && (job.type == .system || group.count ?? 1 > 1)
          && group.tasks.flatMap(\.templates).contains { $0.changeMode ?? "restart" == "restart" }
      },
      scheduling.group(say: "each step of an update waits for stagger, 30s by default") {
        group, job in
        job.type == .system && job.rollingUpdate(of: group) != nil
      },
      scheduling.group(say: "max_parallel does not limit the number of canaries") {
        group, job in
        job.type == .system && (job.rollingUpdate(of: group)?.canary ?? 0) > 0
      },
      scheduling.group(say: "the version that auto_revert returns to gets no canaries") {
        group, _ in
        group.update?.autoRevert == true && (group.update?.canary ?? 0) > 0
      },
      scheduling.group(
        say: "a canary's replacement must meet progress_deadline, and a paused deployment cannot be promoted"
      ) { group, _ in (group.update?.canary ?? 0) > 0 },
      scheduling.group(
        say: "lost nodes are detected sooner, and a mass loss reschedules nothing"
      ) { group, _ in
        group.disconnect != nil || group.maxClientDisconnect != nil || group.stopAfterClientDisconnect != nil
      },
      Section("Agents").group(say: "cloud attributes exist only where the DMI data names the cloud") { group, job in
        group.attributes(in: job).contains { $0.contains("platform.") }
      },
      Section("API and commands").group(
        say: "`alloc stop` replaces an allocation at once"
      ) { _, job in
        job.type == .batch
      },
    ]
  }()

  private static let ofNetworks: [JobDifference] = {
    let networks = Section("Networks and services")
    return [
      networks.group(say: "the bridge is built in, and hairpin is on") { group, _ in
        group.isBridged
      },
      networks.group(say: "hostname and dns apply to every driver, raw_exec included") {
        group, _ in
        group.networks.contains { !$0.hostname.isEmpty || $0.dns != nil } && group.tasks.contains { !$0.isContainer }
      },
      networks.group(
        say: "NOMAD_ALLOC_IP_ and NOMAD_ALLOC_ADDR_ are set for every port"
      ) { group, _ in
        group.declaredPorts.contains { !group.hasOwnNetwork || $0.label.contains("-") }
      },
      networks.group(
        say: "in cni args, NOMAD_ALLOC_DIR is the shared alloc directory: add /.. for Nomad's value"
      ) { group, _ in
        group.networks.contains { $0.cni?.args.values.contains { $0.contains("NOMAD_ALLOC_DIR") } == true }
      },
      networks.group(
        say: "a static port is one that the agent reserves for itself by default"
      ) { group, _ in
        group.staticPorts.contains { [4646, 4647, 4648, 8600].contains($0.value) }
      },
      networks.group(
        say: "a static port gets only addresses of the node's own family on which no other program listens"
      ) { group, _ in !group.staticPorts.isEmpty },
      networks.service(say: "a check with a numeric port uses its service's address_mode") {
        service in
        service.checks.contains {
          $0.addressMode.isEmpty && Int($0.portLabel.isEmpty ? service.portLabel : $0.portLabel) != nil
        }
      },
      networks.service(
        say: "services go to Consul only on clients with a consul block, and otherwise to Serai's own catalog"
      ) { $0.isConsul },
      networks.service(
        say: "a service appears with the first main task, and goes when its allocation or node does"
      ) { _ in true },
      networks.service(say: "an HTTP check without a body has an output") { service in
        !service.isConsul && service.checks.contains { $0.type == "http" }
      },
      networks.service(say: "Serai's TCP proxy takes the place of Envoy") {
        $0.connect != nil
      },
      Section("What is missing").service(
        say: "the mesh has no L7 routing, mesh gateways, transparent_proxy or Envoy settings"
      ) {
        $0.connect != nil
      },
      Section("Networks and services").group(
        say: "it reads connect.* metadata, which nodes do not have"
      ) { group, job in
        group.attributes(in: job).contains { $0.contains("meta.connect.") }
      },
      Section("Mistakes that are warnings").service(
        say: "a check's path gets a leading slash"
      ) { service in
        service.checks.contains { $0.type == "http" && !$0.path.isEmpty && !$0.path.hasPrefix("/") }
      },
    ]
  }()

  private static let ofVolumes: [JobDifference] = {
    let volumes = Section("Volumes")
    return [
      volumes.volume(
        say: "on a volume of the client's configuration, single-node-writer admits one writer"
      ) {
        $0.type != "csi" && $0.accessMode == "single-node-writer" && !$0.readOnly
      },
      volumes.volume(say: "without access_mode it fits more kinds of dynamic volumes") {
        $0.type != "csi" && $0.accessMode.isEmpty
      },
      volumes.group(say: "an instance waits for the host volume that it has written to, unless that is interchangeable")
      {
        group, job in !job.runsOnEveryNode && group.claimableVolumes.contains { !$0.sticky }
      },
      volumes.group(say: "an instance waits for its sticky disk, unless the job says required = false") { group, _ in
        group.requiresDisksByDefault
      },
      volumes.volume(say: "a sticky claim belongs to one allocation number, not to the group") {
        $0.sticky
      },
      volumes.task(
        say: "bidirectional propagation is refused for a read-only volume"
      ) {
        $0.volumeMounts.contains(where: \.isBidirectional)
      },
      volumes.volume(
        say: "a CSI claim begins at placement, and keeps the volume from being deleted or detached"
      ) { $0.type == "csi" },
      volumes.volume(
        say: "with a plugin that does not attach, a lost node keeps its claim until it is released"
      ) {
        $0.type == "csi" && !$0.onlyReads && $0.accessMode != "multi-node-multi-writer"
      },
      volumes.task(say: "ControllerUnpublishVolume gets the volume's secrets") {
        $0.csiPluginConfig != nil && $0.csiPluginConfig?.type != "node"
      },
      volumes.task(
        say: "the plugin gets the host's paths, whatever stage_publish_base_dir says"
      ) {
        $0.csiPluginConfig != nil && $0.driver == "raw_exec"
      },
    ]
  }()
}

extension TaskGroup {
  /// The attributes by which it is placed.
  fileprivate func attributes(in job: Job) -> [String] {
    let constraints: [Constraint] = job.constraints + constraints + tasks.flatMap(\.constraints)
    let affinities: [Affinity] = job.affinities + affinities + tasks.flatMap(\.affinities)
    return constraints.map(\.lTarget) + affinities.map(\.lTarget) + (job.spreads + spreads).map(\.attribute)
  }
}

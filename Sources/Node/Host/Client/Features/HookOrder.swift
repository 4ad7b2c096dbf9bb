package import ClientConfig
internal import Codec
internal import Networking
internal import Secrets
internal import Services
internal import Templates
internal import Volumes
package import Workload

extension NodeFeatures {
  /// The hooks of one allocation. Each is given what it needs of the node, and the hooks that it calls.
  package nonisolated func hooks(_ configuration: ClientConfiguration) -> HookOrder {
    let services: ServicesHook = ServicesHook(
      probe: probe, consul: consul, clusterAddress: configuration.clusterAddress)
    let consulServices: ConsulServicesHook = ConsulServicesHook(consul, probe: probe, planner: services) {
      $1.registrations(of: $0)
    }
    let sockets: ConsulSocketsHook = ConsulSocketsHook(consul)
    let meshSources: MeshSources = MeshSources(consul: consul, services: consulServices, builtIn: mesh)
    let rollout: TemplateRolloutHook = TemplateRolloutHook(servers: servers, memory: RolloutMemory())
    let egress: EgressHook = EgressHook(networks, feed: feed, catalog: catalog)
    let allocation: [any AllocationHook] = [
      NamespaceHook(staticVolumes: Set(configuration.hostVolumes.keys)),
      NamedServicesHook(catalog),
      PortHook(networks, configuration),
      CSIVolumeHook(csi),
      NetworkHook(networks, configuration),
      egress,
      services,
      consulServices,
      sockets,
      GatewayEntryHook(consul),
      rollout,
    ]
    return HookOrder(allocation: allocation) { [self] in
      let vault: VaultHook = VaultHook(vaults, servers: servers, settings: configuration.templates)
      let consulToken: ConsulTokenHook = ConsulTokenHook(consul, settings: configuration.templates)
      let artifacts: ArtifactHook = ArtifactHook(
        limits: configuration.artifacts, enforcesDisk: configuration.enforcesEphemeralDisk)
      let catalogTemplates: CatalogTemplatesHook = CatalogTemplatesHook(catalog, settings: configuration.templates)
      let files: FileSyncHook = FileSyncHook(diskSync)
      return [
        PreconditionHook(),
        files,
        HostVolumeHook(hostVolumes, configured: configuration.hostVolumes, bindablePaths: bindablePaths),
        CSIPluginHook(csi),
        SecretsDirectoryHook(onEmptied: artifacts.secretsWereEmptied),
        DeviceHealthHook(devices),
        DeviceHook(devices),
        DirectoryHook(),
        IdentityHook(servers: servers),
        TaskAPIHook(configuration.taskAPI),
        vault,
        SecretValuesHook(vault: vault, catalog: templates.catalog),
        ConfigHook(),
        consulToken,
        ConsulBootstrapHook(meshSources, sockets: sockets, planner: services),
        PayloadHook(),
        artifacts,
        catalogTemplates,
        NativeServiceSocketHook(mesh),
        TemplateHook(templates, providers: [vault, consulToken, catalogTemplates], rollout: rollout),
        RootHook(),
        DriverHook(servers: servers, versions: versionImages),
        BorrowedDeviceHook(devices),
        TaskNetworkHook(networks, configuration),
        TaskEgressHook(egress),
        ResolverHook(networks),
        BuiltInProxyHook(meshSources),
        TaskServicesHook(services),
        JournalHook(),
        SyncedVolumesHook(files, namedVolumes: configuration.stateDirectory + "/volumes"),
      ]
    }
  }
}

private struct RolloutMemory: TemplateRolloutMemory {
  private func key(_ context: any HookContext) -> MemoryStore.Key {
    MemoryStore.Key(allocation: context.id, task: "", purpose: TemplateRolloutHook.name)
  }

  func load<Value: Record>(_ type: Value.Type, of context: any HookContext) -> Value? {
    context.memory.load(type, key(context))
  }
  func save(_ value: some Record, of context: any HookContext) { context.memory.save(value, as: key(context)) }
  func remove(of context: any HookContext) { context.memory.remove(key(context)) }
}

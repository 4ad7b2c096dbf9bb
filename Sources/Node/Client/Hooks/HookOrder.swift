/// Makes the hooks of an allocation and of a task, in the order in which they run. They are undone in reverse.
struct HookOrder: Sendable {
  var allocation: @Sendable () -> [any AllocationHook] = {
    [
      PortHook(),
      CSIVolumeHook(),
      NetworkHook(),
      ServicesHook(),
      ConsulServicesHook(),
      ConsulSocketsHook(),
      MeshHook(),
    ]
  }

  var task: @Sendable () -> [any TaskHook] = {
    [
      PreconditionHook(),
      VolumeHook(),
      CSIPluginHook(),
      SecretsHook(),
      DeviceHook(),
      DirectoryHook(),
      IdentityHook(),
      TaskAPIHook(),
      VaultHook(),
      SecretBlockHook(),
      ConfigHook(),
      ConsulHook(),
      ConsulMeshHook(),
      PayloadHook(),
      ArtifactHook(),
      CatalogHook(),
      NativeMeshHook(),
      TemplateHook(),
      RootHook(),
      DriverHook(),
      TaskNetworkHook(),
      ResolverHook(),
      ProxyHook(),
      TaskServicesHook(),
      JournalHook(),
    ]
  }
}

internal import Isolation
internal import Linux

extension TaskStart {
  /// The paths of the host outside of its allocation's directory that the task has mounted for writing.
  /// - Parameter namedVolumes: the directory of containers' named volumes.
  package func writablePaths(driver: String, namedVolumes: String) -> [String] {
    var paths: [String] = volumes.filter { !$0.isReadOnly }.map(\.source)
    guard ["docker", "podman"].contains(driver),
      let container = try? ContainerConfig(config, .allowingEverything(driver: driver))
    else { return paths }
    for mount in container.mounts where !mount.attributes.contains(.readOnly) {
      if case .path(let path, _) = mount.source, path.isAbsolutePath { paths.append(path) }
      if case .volume(let name, _) = mount.source { paths.append("\(namedVolumes)/\(name)") }
    }
    return paths
  }
}

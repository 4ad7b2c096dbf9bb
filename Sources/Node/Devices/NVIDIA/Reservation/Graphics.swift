internal import Devices
internal import Linux

/// What OpenGL, EGL, Vulkan and OptiX need beyond the libraries, on a host without a CDI spec.
///
/// Source: "Listing of Installed Components" in the driver's README.
enum Graphics {
  /// Below /etc or /usr/share.
  private static let files: [String] = [
    "egl/egl_external_platform.d/10_nvidia_wayland.json", "egl/egl_external_platform.d/15_nvidia_gbm.json",
    "glvnd/egl_vendor.d/10_nvidia.json", "nvidia/nvoptix.bin", "vulkan/icd.d/nvidia_icd.json",
    "vulkan/implicit_layer.d/nvidia_layers.json",
  ]

  static func mounts(root: String = "") -> [DeviceMount] {
    files.flatMap { ["/etc/\($0)", "/usr/share/\($0)"] }.filter { Files.exists(root + $0) }.map { path in
      var mount = DeviceMount()
      (mount.hostPath, mount.taskPath, mount.readOnly) = (root + path, path, true)
      return mount
    }
  }

  /// The mode-setting node and the GPU's own nodes in /dev/dri. A MIG instance has no graphics.
  static func nodes(of offer: Offer, root: String = "") -> [DeviceNodeSpec] {
    guard offer.instance == nil else { return [] }
    return (["/dev/nvidia-modeset"] + drmNodes(of: offer.gpu, root: root)).filter { Files.exists(root + $0) }.map {
      var node = DeviceNodeSpec()
      (node.hostPath, node.taskPath) = (root + $0, $0)
      return node
    }
  }

  private static func drmNodes(of gpu: GPU, root: String) -> [String] {
    let directory: String = "\(root)/sys/bus/pci/devices/\(gpu.busID)/drm"
    let entries: [DirectoryEntry] = (try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []
    return entries.map { "/dev/dri/\($0.name)" }.sorted()
  }
}

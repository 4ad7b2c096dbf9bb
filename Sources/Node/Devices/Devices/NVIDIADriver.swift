public import Codec

/// What NVIDIA's container toolkit would put into a task's root besides mounts and nodes, and what it would decide by. The plugin
/// knows the host and the task's driver knows the root, so the first describes and the second installs.
public struct NVIDIADriver: Record, Hashable {
  /// One of the task's GPUs. What the driver does not tell is empty.
  public struct GPU: Record, Hashable {
    /// Its compute capability, such as `8.0`.
    public var architecture: String = ""
    /// As `NVIDIA_REQUIRE_*` spells it, such as `tesla`.
    public var brand: String = ""
    /// The N of /dev/nvidiaN.
    public var minor: Int?

    /// A GPU of which nothing is known.
    public init() {}

    /// The field list.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Architecture", &architecture)
      v.field(2, "Brand", &brand)
      v.field(3, "Minor", &minor, .omitEmpty)
    }
  }

  /// Such as `535.261.03`.
  public var version: String = ""
  /// The newest CUDA version that it supports.
  public var cudaVersion: String = ""
  /// The task's GPUs.
  public var gpus: [GPU] = []
  /// Where the task sees the driver's `lib` and `bin`.
  public var directory: String = ""
  /// The host's file for each name in `lib`.
  public var libraries: [String: String] = [:]
  /// The host's file for each name in `bin`.
  public var programs: [String: String] = [:]
  /// The text of further symbolic links, by their path in the task.
  public var links: [String: String] = [:]
  /// Where an image may have a newer driver for CUDA.
  public var compatDirectory: String = "/usr/local/cuda/compat"
  /// The task's paths of nodes that all its users may open, whichever group they belong to on the host.
  public var openNodes: [String] = []
  /// Whether EGL and Vulkan are told to list only the task's GPUs.
  public var hidesOtherGPUs: Bool = false
  /// What a task gets besides if it asks for the capability `graphics` or `display`.
  public var graphicsMounts: [DeviceMount] = []
  /// The same for nodes.
  public var graphicsNodes: [DeviceNodeSpec] = []

  /// Nothing.
  public init() {}

  /// Adds what the GPUs of another `device` block need.
  mutating func merge(_ other: NVIDIADriver) {
    gpus += other.gpus
    libraries.merge(other.libraries) { old, _ in old }
    programs.merge(other.programs) { old, _ in old }
    links.merge(other.links) { old, _ in old }
    openNodes += other.openNodes.filter { !openNodes.contains($0) }
    hidesOtherGPUs = hidesOtherGPUs || other.hidesOtherGPUs
    graphicsMounts += other.graphicsMounts.filter { !graphicsMounts.contains($0) }
    graphicsNodes += other.graphicsNodes.filter { !graphicsNodes.contains($0) }
  }

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Version", &version)
    v.field(2, "CUDAVersion", &cudaVersion)
    v.field(3, "GPUs", &gpus)
    v.field(4, "Directory", &directory)
    v.field(5, "Libraries", &libraries)
    v.field(6, "Programs", &programs)
    v.field(7, "Links", &links)
    v.field(8, "CompatDirectory", &compatDirectory)
    v.field(9, "OpenNodes", &openNodes)
    v.field(10, "HidesOtherGPUs", &hidesOtherGPUs)
    v.field(11, "GraphicsMounts", &graphicsMounts)
    v.field(12, "GraphicsNodes", &graphicsNodes)
  }
}

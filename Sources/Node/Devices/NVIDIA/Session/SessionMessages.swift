internal import Codec
internal import Model

/// What the plugin asks its NVML helper process.
struct Query: Record {
  /// The GPU's index; nil asks to initialize NVML and describe the driver.
  var index: Int?
  /// Describe the GPU and watch it for XID errors.
  var describes: Bool = false
  /// Return its statistics.
  var measures: Bool = false

  static let open: Query = Query()

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Index", &index, .omitEmpty)
    v.field(2, "Describes", &describes, .omitEmpty)
    v.field(3, "Measures", &measures, .omitEmpty)
  }
}

/// One line from the helper process.
struct Reply: Record {
  /// The query is not answered yet: the line has an XID, or the GPU's identity in case a later call hangs.
  var isInterim: Bool = false
  var fault: Fault?
  var driver: Driver?
  var gpu: GPU?
  var xid: XID?
  /// By the UUID of a GPU or MIG instance.
  var statistics: [String: JSONValue] = [:]

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Interim", &isInterim, .omitEmpty)
    v.field(2, "Fault", &fault, .omitEmpty)
    v.field(3, "Driver", &driver, .omitEmpty)
    v.field(4, "GPU", &gpu, .omitEmpty)
    v.field(5, "XID", &xid, .omitEmpty)
    v.field(6, "Statistics", &statistics, .omitEmpty)
  }
}

/// The running driver.
struct Driver: Record {
  var gpuCount: Int = 0
  /// "" where NVML does not tell.
  var version: String = ""
  /// The newest CUDA version that it supports; "" where NVML does not tell.
  var cudaVersion: String = ""
  /// Where the loader found NVML.
  var libraryPath: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Count", &gpuCount)
    v.field(2, "Version", &version)
    v.field(3, "CUDA", &cudaVersion)
    v.field(4, "Library", &libraryPath)
  }
}

/// A physical GPU.
struct GPU: Record {
  var uuid: String = ""
  var name: String = ""
  /// The N of /dev/nvidiaN, which is not the index.
  var minor: Int?
  /// As sysfs spells it.
  var busID: String = ""
  var attributes: [String: DeviceAttribute] = [:]
  /// In MIG mode only its instances are offered.
  var isInMIGMode: Bool = false
  var instances: [MIGInstance] = []
  var findings: Findings = .init()
  /// As `NVIDIA_REQUIRE_*` spells it; "" where NVML does not tell.
  var brand: String = ""
  /// The PCI addresses of the GPUs and switches at the far ends of its active NVLinks.
  var linkPeers: [String] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "UUID", &uuid)
    v.field(2, "Name", &name)
    v.field(3, "Minor", &minor, .omitEmpty)
    v.field(4, "BusID", &busID, .omitEmpty)
    v.field(5, "Attributes", &attributes, .omitEmpty)
    v.field(6, "MIG", &isInMIGMode, .omitEmpty)
    v.field(7, "Instances", &instances, .omitEmpty)
    v.field(8, "Findings", &findings)
    v.field(9, "Brand", &brand, .omitEmpty)
    v.field(10, "LinkPeers", &linkPeers, .omitEmpty)
  }
}

/// A compute instance of a GPU in MIG mode.
struct MIGInstance: Record {
  var uuid: String = ""
  var name: String = ""
  /// Its index within the GPU.
  var index: Int = 0
  var gpuInstance: Int?
  var computeInstance: Int?
  /// Its own memory and BAR1 sizes.
  var attributes: [String: DeviceAttribute] = [:]

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "UUID", &uuid)
    v.field(2, "Name", &name)
    v.field(3, "Index", &index)
    v.field(4, "GI", &gpuInstance, .omitEmpty)
    v.field(5, "CI", &computeInstance, .omitEmpty)
    v.field(6, "Attributes", &attributes, .omitEmpty)
  }
}

extension DeviceAttribute {
  init(_ number: some BinaryInteger, unit: String = "") {
    self.init()
    (int, self.unit) = (Int64(clamping: number), unit)
  }

  init(text: String) {
    self.init()
    string = text
  }
}

internal import ClientConfig
internal import Codec
internal import Drivers
internal import Glibc
internal import Linux

/// Libraries, programs and drivers that the agent loads or starts.
enum SoftwareChecks {
  /// The libraries that are loaded on first use. A test compares the list with CShims.
  static let loadedLibraries: [(file: String, package: String, use: String)] = [
    ("libmicrohttpd.so.12", "libmicrohttpd12", "the HTTP API"),
    ("libgnutls.so.30", "libgnutls30", "TLS and encryption"),
    ("libcurl-gnutls.so.4", "libcurl3-gnutls", "artifacts, image pulls and HTTPS"),
    ("libarchive.so.13", "libarchive13", "unpacking artifacts and images"),
    ("libyaml-0.so.2", "libyaml-0-2", "YAML in jobs and templates"),
    ("libcrypt.so.1", "libcrypt1", "bcrypt"),
    ("libnghttp2.so.14", "libnghttp2-14", "CSI plugins and gRPC checks"),
  ]

  static func libraries() -> [Finding] {
    let missing: [Finding] = loadedLibraries.compactMap { file, package, use in
      loadFailure(file).map {
        Finding(.fault, "libraries", "\($0); needed for \(use)", fix: "run `apt install \(package)`")
      }
    }
    return missing.isEmpty ? [.ok("libraries", "all \(loadedLibraries.count) libraries load")] : missing
  }

  /// The library stays loaded: not all of them can be unloaded safely, and this process is about to end.
  private static func loadFailure(_ file: String) -> String? {
    dlopen(file, RTLD_NOW | RTLD_LOCAL) != nil ? nil : dlerror().map { String(cString: $0) } ?? "cannot load \(file)"
  }

  static func programs(_ client: ClientConfiguration) -> [Finding] {
    let folder: String = Files.parent(of: ((try? Files.readLink("/proc/self/exe")) ?? nil) ?? "/")
    let programs: [(path: String, severity: Finding.Severity, effect: String)] = [
      (client.supervisorPath.isEmpty ? folder + "/serai-supervisor" : client.supervisorPath, .fault, "no task can run"),
      (folder + "/serai-cni", .note, "cni/ networks need the plugins of cni_path"),
      (folder + "/serai-proxy", .note, "jobs with a connect block are not placed here"),
      (folder + "/serai-device-nvidia", .note, "no GPU is offered"),
    ]
    let missing: [Finding] = programs.filter { access($0.path, X_OK) != 0 }.map { path, severity, effect in
      Finding(
        severity, "programs", "\(path) is missing: \(effect)", fix: "install the package again, or run `make install`")
    }
    return missing.isEmpty ? [.ok("programs", "the supervisor and the plugins are in \(folder)")] : missing
  }

  static func java(_ client: ClientConfiguration) -> Finding {
    let homes: [String] = client.plugins["java"]?["java_homes"]?.arrayValue?.compactMap(\.stringValue) ?? []
    let runtimes: [JavaRuntime] = JavaRuntime.onThisHost(homes: homes)
    if runtimes.isEmpty {
      return Finding(
        .note, "java", "no Java runtime: java tasks are not placed here", fix: "run `apt install default-jre-headless`")
    }
    return .ok("java", runtimes.map { "Java \($0.version) in \($0.home)" }.joined(separator: ", "))
  }

  /// NVML is loaded but not initialised: that would create device nodes.
  static func gpus() -> Finding {
    let devices: String = "/sys/bus/pci/devices"
    // NVIDIA's vendor id, and the PCI class of display controllers.
    let count: Int = names(in: devices).count {
      hostText("\(devices)/\($0)/vendor") == "0x10de" && hostText("\(devices)/\($0)/class").hasPrefix("0x03")
    }
    let hasDriver: Bool = Files.exists("/proc/driver/nvidia/version")
    return gpus(count: count, hasDriver: hasDriver, libraryFailure: hasDriver ? loadFailure("libnvidia-ml.so.1") : nil)
  }

  static func gpus(count: Int, hasDriver: Bool, libraryFailure: String?) -> Finding {
    if count == 0, !hasDriver { return .ok("gpus", "no NVIDIA GPU") }
    let found: String = "NVIDIA GPUs on the PCI bus: \(count)"
    if !hasDriver {
      return Finding(
        .warning, "gpus", found + "; their driver is not loaded",
        fix: "install NVIDIA's driver and run `modprobe nvidia`")
    }
    if let libraryFailure {
      return Finding(.warning, "gpus", "\(found); \(libraryFailure)", fix: "install the driver's NVML (libnvidia-ml1)")
    }
    return .ok("gpus", found + "; the driver is loaded and NVML is installed")
  }
}

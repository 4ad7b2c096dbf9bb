internal import CArchive
internal import CCrypt
internal import CCurl
internal import CGnuTLS
internal import CMicrohttpd
internal import CNghttp2
internal import CYAML
internal import ClientConfig
internal import Codec
internal import Drivers
internal import Glibc
internal import Linux

/// Libraries, programs and drivers that the agent loads or starts.
enum SoftwareChecks {
  /// Loads the libraries that are loaded on first use, as the agent would.
  static func libraries() -> [Finding] {
    let loaded: [(problem: UnsafePointer<CChar>?, use: String)] = [
      (serai_mhd_load(), "the HTTP API"),
      (serai_gnutls_try_load(), "TLS and encryption"),
      (serai_curl_load(), "artifacts, image pulls and HTTPS"),
      (serai_archive_try_load(), "unpacking artifacts and images"),
      (serai_yaml_try_load(), "YAML in jobs and templates"),
      (serai_crypt_try_load(), "bcrypt"),
      (serai_nghttp2_try_load(), "CSI plugins and gRPC checks"),
    ]
    let missing: [Finding] = loaded.compactMap { problem, use in
      guard let text = problem.map({ String(cString: $0) }) else { return nil }
      // The shims' messages end with what to install.
      let parts: [Substring] = text.split(separator: ": install ", maxSplits: 1)
      let fix: String = parts.count == 2 ? "install \(parts[1])" : "install the package again"
      return Finding(.fault, "libraries", "\(parts.first ?? ""); needed for \(use)", fix: fix)
    }
    return missing.isEmpty ? [.ok("libraries", "all \(loaded.count) libraries load")] : missing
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
        .note, "java", "no Java runtime: java tasks are not placed here",
        fix: "install the package default-jre-headless (in RHEL: java-21-openjdk-headless)")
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

import Devices
import Glibc
import Isolation
import Linux
import Model
import TestKit
import Testing

@testable import Drivers

@Suite struct NVIDIAToolkitTests {
  private static func driver(brands: [String] = ["tesla"]) -> NVIDIADriver {
    var driver = NVIDIADriver()
    (driver.version, driver.cudaVersion, driver.directory) = ("535.261.03", "12.2", "/nvidia-driver")
    driver.libraries = ["libcuda.so.1": "/nowhere"]
    driver.gpus = brands.map { brand in
      var gpu = NVIDIADriver.GPU()
      (gpu.brand, gpu.architecture) = (brand, "8.0")
      return gpu
    }
    return driver
  }

  private func problem(_ environment: String..., brands: [String] = ["tesla"], compat: String? = nil) -> String {
    do throws(DriverError) {
      try ToolkitVariables(environment, isOfImage: true).checkRequirements(
        of: Self.driver(brands: brands), compat: compat)
      return ""
    } catch {
      return error.message
    }
  }

  @Test func requirementsAreAlternativesOfConditions() {
    let official: String =
      "NVIDIA_REQUIRE_CUDA=cuda>=12.10 brand=unknown,driver>=535 brand=Tesla,driver>=535,driver<536"
    #expect(problem(official) == "")
    #expect(problem(official, brands: ["tesla", "geforce"]).contains("cuda>=12.10 or one of its alternatives"))
    #expect(problem(official, brands: ["geforce"], compat: "13.0") == "")
    #expect(problem("NVIDIA_REQUIRE_CUDA=cuda=12.2.0", "NVIDIA_REQUIRE_A=arch>8").contains("NVIDIA_REQUIRE_A"))
    #expect(problem("CUDA_VERSION=12.3.1").contains("cuda>=12.3, but this node has CUDA 12.2"))
    #expect(problem("CUDA_VERSION=12.2.9", "NVIDIA_REQUIRE_JETPACK_HOST_MOUNTS=base", "NVIDIA_REQUIRE_X=") == "")
    #expect(problem("NVIDIA_REQUIRE_CUDA=cuda>=13", "NVIDIA_DISABLE_REQUIRE=1") == "")
    #expect(problem("NVIDIA_REQUIRE_CUDA=cuda>=13", "NVIDIA_DISABLE_REQUIRE=false") != "")
    for bad in ["cuda", "cuda=>1", "speed>1", "cuda>=x", "cuda>=99999999999999999999"] {
      #expect(problem("NVIDIA_REQUIRE_CUDA=" + bad).contains("is no condition"))
    }
  }

  @Test func variablesNameGPUsAndCapabilities() {
    func named(_ lines: String...) -> [String]? { ToolkitVariables(lines, isOfImage: true).namedGPUs }
    #expect([named(), named("NVIDIA_VISIBLE_DEVICES="), named("NVIDIA_VISIBLE_DEVICES=void")] == [nil, nil, nil])
    #expect(named("NVIDIA_VISIBLE_DEVICES=none") == [] && named("CUDA_VERSION=8.0") == ["all"])
    #expect(named("NVIDIA_VISIBLE_DEVICES=all", "NVIDIA_VISIBLE_DEVICES=0,1:2") == ["0", "1:2"])
    #expect(named("NVIDIA_VISIBLE_DEVICES=nvidia.com/gpu=all,nvidia.com/gpu=1") == ["all", "1"])
    let variables = ToolkitVariables(["NVIDIA_DRIVER_CAPABILITIES=compute,graphic"], isOfImage: true)
    #expect(!variables.wantsGraphics && variables.notes.first?.contains("\"graphic\"") == true)
  }

  /// The host's ldconfig is the oracle, for both formats that it writes.
  @Test(arguments: ["new", "compat"]) func aCacheKeepsItsEntriesAndItsOrder(format: String) throws {
    let folder = try TemporaryFolder(in: "/var/tmp")
    let file: String = folder.path + "/cache"
    func ldconfig(_ arguments: String...) throws -> [Substring] {
      let spawn = SpawnRequest(
        path: "/sbin/ldconfig", arguments: ["ldconfig", "-C", file] + arguments, environment: [])
      return String(decoding: try spawn.run(timeout: .seconds(300)).output, as: UTF8.self).split(separator: "\n")
        .filter { $0.hasPrefix("\t") }
    }
    _ = try ldconfig("-X", "-i", "-c", format)
    let (listed, bytes): ([Substring], [UInt8]) = (try ldconfig("-p"), try Files.read(file))
    var cache = try #require(LoaderCache(bytes))
    let names: [String] = cache.entries.map { String(decoding: $0.name, as: UTF8.self) }
    let once: [String] = Dictionary(grouping: names) { $0 }.filter { $1.count == 1 }.map(\.key)
    cache.set(Dictionary(uniqueKeysWithValues: once.compactMap { name in cache.path(of: name).map { (name, $0) } }))
    try Files.replace(file, with: cache.bytes)
    #expect(try listed.count > 10 && ldconfig("-p") == listed)
  }

  @Test func aDamagedCacheIsRefusedOrRead() {
    var cache = LoaderCache()
    cache.set(["liba.so.9": "/a", "liba.so.10": "/b"])
    let bytes: [UInt8] = cache.bytes
    #expect(LoaderCache(bytes) == cache && cache.entries.map(\.path.last) == [98, 97])
    for index in bytes.indices {
      var damaged: [UInt8] = bytes
      damaged[index] = 255
      #expect(LoaderCache(damaged)?.entries.count ?? 2 == 2)
      if index < 96 { #expect(LoaderCache(Array(bytes[..<index])) == nil) }
    }
  }

  @Test func aRootThatHasTheHostsDriverGetsNoFilesAndNoNeedlessMounts() throws {
    let folder = try TemporaryFolder(in: "/var/tmp")
    let (host, library): (String, String) = (folder.path + "/host", "/lib/libcuda.so.1")
    for path in ["host/usr/lib", "host/etc", "task"] { try Files.makeDirectories("\(folder.path)/\(path)") }
    symlink("usr/lib", host + "/lib")
    var (cache, driver): (LoaderCache, NVIDIADriver) = (LoaderCache(), Self.driver())
    cache.set(["libcuda.so.1": library])
    try Files.replace(host + LoaderCache.path, with: cache.bytes)
    try Files.replace(host + library, with: [])
    driver.libraries = ["libcuda.so.1": host + library]
    var task: TaskStart = DriverAdmission.start(of: JobTask())
    task.volumes = [library, "/lib/firmware/x"].map {
      TaskVolume(source: host + library, target: $0, isReadOnly: true, ids: .host)
    }
    var sandbox = Sandbox(command: Command("program"))
    sandbox.mounts = task.volumes.map { $0.mount(hasTaskIDs: false) }
    sandbox.root = Root(
      taskDirectory: folder.path + "/task", layersDirectory: folder.path + "/layers",
      entries: ["/etc", "/lib", "/usr"].map { ChrootEntry(host + $0, $0) })
    #expect(try DriverInstallation.install(driver, in: &sandbox, of: task) == [])
    #expect(sandbox.mounts.map(\.target) == ["/usr/lib/firmware/x"])
    #expect(try FileDescriptor.open(folder.path + "/task", [.readOnly, .directory]).entries().isEmpty)
  }

  /// Installs the driver in an image of these layers, each made by a script.
  private func install(
    _ folder: String, _ scripts: String..., driver: NVIDIADriver = driver(), environment: [String] = []
  )
    throws -> (upper: String, sandbox: Sandbox)
  {
    let layers: [String] = try scripts.enumerated().map { index, script in
      try Files.makeDirectories("\(folder)/\(index)")
      let words: [String] = ["sh", "-ec", "cd \(folder)/\(index); \(script)"]
      _ = try SpawnRequest(path: "/bin/sh", arguments: words, environment: ["PATH=/usr/bin:/bin"]).run(
        timeout: .seconds(300))
      return "\(folder)/\(index)"
    }
    var sandbox = Sandbox(command: Command("program", environment: environment))
    sandbox.root = Root(taskDirectory: folder + "/task", layersDirectory: folder + "/own", entries: [])
    sandbox.root?.image = ImageRoot(layers: layers)
    let notes: [String] = try DriverInstallation.install(driver, in: &sandbox, of: DriverAdmission.start(of: JobTask()))
    #expect(!notes.contains { $0.contains("LD_LIBRARY_PATH") }, "\(notes)")
    return (folder + "/own/upper", sandbox)
  }

  @Test(.enabled(if: geteuid() == 0, "needs root")) func anImagesLinksLeadNowhereButIntoIt() throws {
    let folder = try TemporaryFolder(in: "/var/tmp")
    let outside: String = folder.path + "/outside"
    try Files.makeDirectories(outside)
    var known = LoaderCache()
    known.set(["libsecret.so": "/secret"])
    try Files.replace(outside + "/ld.so.cache", with: known.bytes)
    let upper: String = try install(
      folder.path, "mkdir -p usr/lib64 lib64; chmod 751 usr",
      "ln -s \(outside) etc; mkdir -m 751 usr; ln -s ../../../../outside usr/lib64"
    ).upper
    #expect(try FileDescriptor.open(outside, [.readOnly, .directory]).entries().map(\.name) == ["ld.so.cache"])
    #expect(try Files.read(outside + "/ld.so.cache") == known.bytes)
    let cache = try #require(LoaderCache(try Files.read(upper + outside + "/ld.so.cache")))
    #expect(cache.entries.count == 1 && cache.path(of: "libcuda.so.1") == "/usr/lib64/libcuda.so.1")
    #expect(try Files.readLink(upper + "/outside/libcuda.so.1") == "/nvidia-driver/lib/libcuda.so.1")
  }

  @Test(.enabled(if: geteuid() == 0, "needs root")) func muslAndGraphicsAndOddFiles() throws {
    let folder = try TemporaryFolder(in: "/var/tmp")
    let musl: String = "ld-musl-\(LoaderCache.processor)"
    var driver: NVIDIADriver = Self.driver()
    var mount = DeviceMount()
    (mount.hostPath, mount.taskPath) = ("/icd.json", "/etc/vulkan/icd.json")
    (driver.graphicsMounts, driver.links) = ([mount], ["/loop/x": "y"])
    let (upper, sandbox) = try install(
      folder.path,
      "mkdir -p etc lib lib64 usr; chmod 751 usr; touch lib/\(musl).so.1; echo /own > etc/\(musl).path; ln -s loop loop",
      "mkdir etc; mkfifo etc/ld.so.cache", driver: driver, environment: ["NVIDIA_DRIVER_CAPABILITIES=all"])
    #expect(try Files.readText("\(upper)/etc/\(musl).path") == "/own\n/nvidia-driver/lib\n")
    #expect(try Files.readLink(upper + "/usr/lib/libcuda.so.1") != nil && !Files.exists(upper + "/loop"))
    #expect(try FileStatus.of(upper + "/usr").permissions == 0o751)
    #expect(sandbox.mounts.map(\.target) == [mount.taskPath])
  }

  @Test(
    .enabled(if: geteuid() == 0, "needs root"),
    arguments: [
      ("580.65.06", "", true), ("535.300.01", "", false), ("525.60.13", "", false), ("535.300.01", "470, 535", true),
      ("580.65.06", "550, 570", false), ("530.30.02", "535", false),
    ]) func aCompatDriverIsUsedIfItIsNewerAndFits(version: String, branches: String, isUsed: Bool) throws
  {
    let folder = try TemporaryFolder(in: "/var/tmp")
    let note: String = """
      .section .note.cuda.fwd_compatibility,"a",%note
      .long 19, 2f-1f, 1; .asciz "NVIDIA Corporation"; .balign 4
      1: .asciz "{\\"CUDA Version\\": \\"12.3\\", \\"Driver\\": [\(branches)]}"
      2:

      """
    try Files.replace(folder.path + "/note.s", with: Array((branches.isEmpty ? "" : note).utf8))
    let compat: String = "usr/local/cuda/compat"
    let (upper, sandbox) = try install(
      folder.path, "mkdir -p \(compat); touch \(compat)/libcuda.so.999.1",
      "mkdir -p \(compat); mknod \(compat)/libcuda.so.999.1 c 0 0; cc -c ../note.s -o \(compat)/libcuda.so.\(version)")
    #expect(sandbox.searchPaths == (isUsed ? ["LD_LIBRARY_PATH=/" + compat] : []))
    let cache = try #require(LoaderCache(try Files.read(upper + "/etc/ld.so.cache")))
    #expect(cache.path(of: "libcuda.so.1") == (isUsed ? "/\(compat)" : "/usr/lib") + "/libcuda.so.1")
  }
}

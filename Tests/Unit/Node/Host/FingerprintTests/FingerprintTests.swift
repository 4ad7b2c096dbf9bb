import Codec
import Linux
import Model
import TestKit
import Testing

@testable import ClientConfig
@testable import Fingerprint
@testable import Workload

@Suite struct FingerprintTests {
  @Test(arguments: [("/mnt/nas", true), ("/mnt/nas/db", true), ("/mnt/nas2", false), ("/mnt/nas/local/db", false)])
  func aVolumeOnANetworkFileSystemIsMarked(path: String, isMarked: Bool) {
    var fingerprint = NodeFingerprint(configuration: ClientConfiguration(stateDirectory: "/", allocationDirectory: "/"))
    fingerprint.mounts = Proc.mounts(
      in: """
        20 1 8:1 / / rw - ext4 /dev/sda1 rw
        21 20 0:40 / /mnt/nas rw - nfs4 nas:/export rw
        22 21 8:2 / /mnt/nas/local rw - xfs /dev/sda2 rw
        """)
    var node = Node()
    node.hostVolumes["db"] = HostVolumeInfo()
    node.hostVolumes["db"]?.path = path

    fingerprint.describeNetworkVolumes(of: &node, locations: [:])
    #expect(node.attributes[Node.networkAttribute(ofVolume: "db")] == (isMarked ? "nfs4" : nil))

    node.attributes = [:]
    fingerprint.describeNetworkVolumes(of: &node, locations: [path: isMarked ? "/srv/db" : "/mnt/nas/db"])
    #expect(node.attributes.isEmpty == isMarked, "where a link leads counts")
  }

  @Test func theLocationOfAVolumeHasNoLinks() {
    #expect(NodeFingerprint.location(of: "/proc/self/root/proc") == "/proc")
    #expect(NodeFingerprint.location(of: "/no/such/place") == "/no/such/place")
  }

  @Test func cpuinfoOfTwoThreadsOnOneCore() {
    let text = """
      processor\t: 0
      model name\t: AMD EPYC
      cpu MHz\t\t: 2596.122
      physical id\t: 0
      core id\t\t: 0

      processor\t: 1
      model name\t: AMD EPYC
      cpu MHz\t\t: 2600.9
      physical id\t: 0
      core id\t\t: 0
      """
    let info = ProcessorInfo(cpuinfo: text)
    #expect(info.modelName == "AMD EPYC")
    #expect(info.logicalCores == 2 && info.physicalCores == 1)
    #expect(info.frequencyMHz == 2600 && info.totalComputeMHz == 5200)
    #expect(ProcessorInfo(cpuinfo: text, cpufreqKiloHertz: 3_000_000).frequencyMHz == 3000)
  }

  @Test func arm64HasNoModelNameAndCountsAsOneCoreAtLeast() {
    let info = ProcessorInfo(cpuinfo: "processor\t: 0\nBogoMIPS\t: 50.00\nCPU part\t: 0xd0c\n")
    #expect(info.modelName == "" && info.logicalCores == 1)
    #expect(ProcessorInfo(cpuinfo: "").logicalCores == 1)
  }

  @Test func whereCpuinfoNamesNoSpeedOtherSourcesDo() throws {
    let sys = try TemporaryFolder()
    func write(_ name: String, _ bytes: some Sequence<UInt8>) throws {
      try Files.makeDirectories(Files.parent(of: sys.file(name)))
      try Files.replace(sys.file(name), with: Array(bytes))
    }
    func compute() -> Int {
      ProcessorInfo(cpuinfo: "processor\t: 0\n\nprocessor\t: 1\n", sysfs: sys.path).totalComputeMHz
    }
    #expect(compute() == 2000)
    try write("devices/system/cpu/cpu0/acpi_cppc/nominal_freq", "3000\n".utf8)
    #expect(compute() == 6000)
    try write("firmware/dmi/entries/4-0/raw", [UInt8](repeating: 4, count: 0x16) + [0xc4, 0x09, 0])
    #expect(compute() == 5000)
    try write("devices/system/cpu/cpu0/cpufreq/cpuinfo_max_freq", "1800000\n".utf8)
    try write("devices/system/cpu/cpu1/cpufreq/cpuinfo_max_freq", "2400000\n".utf8)
    #expect(compute() == 4200)
  }

  @Test func meminfoIsInKibibytes() {
    let info = MemoryInfo(
      meminfo: "MemTotal:       24684100 kB\nMemFree: 10 kB\nMemAvailable:   20 kB\nHugePages_Total: 0\n")
    #expect(info.total == 24_684_100 * 1024 && info.free == 10240 && info.available == 20480)
  }

  @Test func osReleaseQuotesAndEscapes() {
    let debian = OperatingSystem(osRelease: "PRETTY_NAME=\"Debian\"\nVERSION_ID=\"12\"\nID=debian\n# ID=x\n")
    #expect(debian.name == "debian" && debian.version == "12")
    #expect(OperatingSystem(osRelease: "ID=debian\nVERSION_ID=12\n", debianVersion: "12.11").version == "12.11")
    #expect(OperatingSystem(osRelease: "ID=ubuntu\nVERSION_ID=24.04\n", debianVersion: "trixie/sid").version == "24.04")
    let odd = OperatingSystem(osRelease: "ID='my os'\nVERSION_ID=\"1\\\"2\"\n")
    #expect(odd.name == "my os" && odd.version == "1\"2")
    #expect(OperatingSystem(osRelease: "").name == "linux")
  }

  @Test(arguments: [
    ([:], ["exec", "java", "raw_exec"]), (["driver.allowlist": "exec, java"], ["exec", "java"]),
    (["driver.denylist": "exec,qemu"], ["java", "raw_exec"]),
    (["driver.allowlist": "exec,java", "driver.denylist": "java"], ["exec"]),
  ])
  func optionsSayWhichDriversANodeOffers(options: [String: String], offered: [String]) {
    var configuration = ClientConfiguration(stateDirectory: "/s", allocationDirectory: "/a")
    configuration.options = options
    #expect(["exec", "java", "raw_exec"].filter { configuration.offersDriver($0) } == offered)
  }

  @Test func denyingDockerDeniesPodmanUnlessItHasABlock() {
    var configuration = ClientConfiguration(stateDirectory: "/s", allocationDirectory: "/a")
    #expect(configuration.offersDriver("podman"))
    configuration.options = ["driver.denylist": "docker"]
    #expect(!configuration.offersDriver("podman"))
    configuration.plugins["podman"] = [:]
    #expect(configuration.offersDriver("podman"))
  }

  @Test func architectureNames() {
    #expect(OperatingSystem.architecture(machine: "x86_64") == "amd64")
    #expect(OperatingSystem.architecture(machine: "aarch64") == "arm64")
    #expect(OperatingSystem.architecture(machine: "riscv64") == "riscv64")
  }

  @Test func cgroupLayouts() {
    let unified = "29 22 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw\n"
    let v2 = CgroupMounts(Proc.mounts(in: unified))
    #expect(v2.layout == .unified && v2.mountPoint == "/sys/fs/cgroup")
    let hybrid = """
      30 22 0:27 / /sys/fs/cgroup rw - tmpfs tmpfs rw
      31 30 0:28 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw
      32 30 0:29 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,name=systemd
      33 30 0:30 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
      """
    let mixed = CgroupMounts(Proc.mounts(in: hybrid))
    #expect(mixed.layout == .legacy && mixed.mountPoint == "/sys/fs/cgroup")
    #expect(CgroupMounts(Proc.mounts(in: "")).layout == .none)
    #expect(CgroupMounts(Proc.mounts(in: "29 22 0:26 / /a\\040b\\134 rw - cgroup2 cgroup2 rw")).mountPoint == "/a b\\")
  }

  @Test func defaultRouteOfLowestMetric() throws {
    let text = """
      Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT
      wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0
      eth0\t00000000\t010200C0\t0003\t0\t0\t100\t00000000\t0\t0\t0
      eth0\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0
      """
    let route = try #require(RouteTable.defaultRoute(route: text))
    #expect(route == RouteTable.Default(interface: "eth0", gateway: "192.0.2.1", metric: 100))
    #expect(RouteTable.defaultRoute(route: "Iface\n") == nil)
  }

  @Test func theMountOfAPathIsTheLongestThatContainsIt() {
    let text = """
      22 1 254:0 / / rw - ext4 /dev/vda rw
      40 22 0:40 / /var/lib rw - xfs /dev/sdb1 rw
      41 22 0:41 / /var/li rw - xfs /dev/sdc1 rw
      """
    #expect(StorageInfo.mount(of: "/var/lib/serai", among: Proc.mounts(in: text))?.source == "/dev/sdb1")
    #expect(StorageInfo.mount(of: "/var/library", among: Proc.mounts(in: text))?.source == "/dev/vda")
  }

  @Test func processorTimes() throws {
    let all = ProcessorTimes.all(stat: "cpu  10 1 5 80 4 0 0 0 0 0\ncpu0 10 1 5 80 4 0 0 0 0 0\nintr 5\n")
    #expect(all.count == 2)
    let first = try #require(all.last)
    #expect(first.name == "cpu0" && first.user == 11 && first.system == 5 && first.idle == 84 && first.total == 100)
  }

  @Test func coreLists() {
    #expect(CoreList.cores("0-2,7, 9") == [0, 1, 2, 7, 9])
    #expect(CoreList.cores("x,3-1") == [])
    #expect(CoreList.text([7, 0, 2, 1]) == "0-2,7")
  }

  @Test func thisHostHasTheAttributesThatConstraintsUse() throws {
    let configuration = ClientConfiguration(stateDirectory: "/", allocationDirectory: "/")
    var node = Node()
    NodeFingerprint(configuration: configuration).apply(to: &node, configuration: configuration)
    for name in [
      "kernel.name", "kernel.version", "arch", "cpu.arch", "cpu.numcores", "cpu.totalcompute", "memory.totalbytes",
      "os.name", "os.version", "unique.hostname", "nomad.version", "unique.storage.bytestotal",
    ] { #expect(node.attributes[name] != nil, "\(name)") }
    #expect(node.attributes["kernel.name"] == "linux")
    #expect(try #require(node.nodeResources).memory.memoryMB > 0)
    #expect(node.resources?.iops == 0 && node.resources?.memoryMaxMB == 0, "what is not there is 0 and not null")
  }

  /// Constraints compare with what tasks can have.
  @Test func theMemoryThatIsConfiguredIsTheNodesAttributeToo() throws {
    var configuration = ClientConfiguration(stateDirectory: "/", allocationDirectory: "/")
    configuration.memoryTotalMB = 2_000
    var node = Node()
    NodeFingerprint(configuration: configuration).apply(to: &node, configuration: configuration)
    #expect(node.attributes["memory.totalbytes"] == "2097152000" && node.nodeResources?.memory.memoryMB == 2_000)
  }

  /// "Reserving CPU resources" of Nomad's documentation of CPUs: in megahertz, or as cores.
  @Test(arguments: [("", 100, 100), ("0", 0, 1_000), ("0", 100, 1_000), ("0", 1_200, 1_200), ("900", 0, 0)])
  func coresThatAreKeptAreMegahertzThatAreKept(_ cores: String, _ megahertz: Int, _ kept: Int) throws {
    var configuration = ClientConfiguration(stateDirectory: "/", allocationDirectory: "/")
    let fingerprint = NodeFingerprint(configuration: configuration)
    let total = 1_000 * fingerprint.processor.logicalCores
    configuration.cpuTotalCompute = total
    configuration.reserved.cores = cores
    configuration.reserved.cpuMHz = megahertz
    var node = Node()
    fingerprint.apply(to: &node, configuration: configuration)
    #expect(node.reservedResources?.cpu.cpuShares == Int64(kept))
    #expect(node.attributes["cpu.usablecompute"] == String(max(total - kept, 0)))
  }

  @Test(arguments: [("", 2), ("0", 1), ("0-1", 2), ("1,900", 1), ("900", 0)])
  func onlyTheCoresOfTheConfigurationAreGivenToTasksAlone(_ list: String, ofTwo count: Int) throws {
    var configuration = ClientConfiguration(stateDirectory: "/", allocationDirectory: "/")
    configuration.reservableCores = list
    var node = Node()
    NodeFingerprint(configuration: configuration).apply(to: &node, configuration: configuration)
    let found = try #require(node.nodeResources).cpu.reservableCpuCores
    let all = try #require(node.nodeResources).cpu.totalCpuCores
    if list.isEmpty {
      #expect(found.count == all)
    } else {
      #expect(found.count <= count && Set(found).isSubset(of: [0, 1]) && (all < 2 || found.count == count))
    }
  }
}

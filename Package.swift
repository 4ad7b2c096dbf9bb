// swift-tools-version: 6.1
import PackageDescription

// The layers and what each module is for: Sources/README.md. A test (Tests/Unit/LayoutTests) reads the import lines and
// fails when a module imports what its row there does not allow; the dependencies below only tell SwiftPM the build order.

let strict: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
]

/// The modules whose inner loops show in the benchmarks. Release builds optimise the others for size, which compiles faster.
/// None is left unoptimised: in the CLI that made every command a fifth slower.
let optimisedForSpeed: Set<String> = ["Codec", "Model", "State", "Scheduler"]

func module(_ name: String, _ dependencies: [String] = [], path: String? = nil) -> Target {
  let level: String = optimisedForSpeed.contains(name) ? "-O" : "-Osize"
  return .target(
    name: name, dependencies: dependencies.map { .init(stringLiteral: $0) }, path: path,
    swiftSettings: strict + [.unsafeFlags([level], .when(configuration: .release))])
}

func tests(_ name: String, _ dependencies: [String], path: String? = nil) -> Target {
  .testTarget(
    name: name, dependencies: dependencies.map { .init(stringLiteral: $0) }, path: path ?? "Tests/Unit/\(name)",
    swiftSettings: strict)
}

func library(_ name: String, _ package: String) -> Target {
  .systemLibrary(name: name, path: "CShims/\(name)", pkgConfig: package)
}

let shims: [Target] = [
  .target(name: "CLinux", path: "CShims/CLinux"),
  .systemLibrary(name: "CNet", path: "CShims/CNet"),
  library("CSeccomp", "libseccomp"),
  library("CCap", "libcap"),
  library("CNetlink", "libnl-3.0"),
  library("CSQLite", "sqlite3"),
  .target(name: "CMicrohttpd", path: "CShims/CMicrohttpd"),
  .target(name: "CCurl", path: "CShims/CCurl"),
  .target(name: "CGnuTLS", path: "CShims/CGnuTLS"),
  library("CZ", "zlib"),
  .target(name: "CArchive", path: "CShims/CArchive"),
  .target(name: "CYAML", path: "CShims/CYAML"),
  .target(name: "CNghttp2", path: "CShims/CNghttp2"),
  .systemLibrary(name: "CTimex", path: "CShims/CTimex"),
  .target(name: "CCommit", path: "CShims/CCommit"),
  .target(name: "CWebUI", path: "CShims/CWebUI"),
  .target(name: "CNVML", path: "CShims/CNVML"),
  .target(name: "CCrypt", path: "CShims/CCrypt"),
  .target(name: "CJemalloc", path: "CShims/CJemalloc", linkerSettings: [.linkedLibrary("jemalloc")]),
]

let modules: [Target] = [
  module("Linux", ["CLinux"]),
  module("Log", ["Linux"]),
  module("Telemetry", ["Linux"]),
  module("Isolation", ["Linux", "Codec", "CSeccomp", "CCap"]),
  module("Netlink", ["Linux", "CNetlink"]),
  module("CNIPlugins", ["Linux", "Codec", "Netlink"], path: "cni-plugins/Plugins"),
  module("CNI", ["Linux", "Codec", "Netlink", "CNIPlugins"]),
  module("BaseEncoding"),
  module("Digests", ["CGnuTLS", "CCrypt"]),
  module("YAML", ["CYAML"]),
  module("Codec", ["BaseEncoding"]),
  module("Cron"),
  module("DNS"),
  module("Raft"),
  module("RegularExpression"),
  module("HCL", ["BaseEncoding", "Digests", "RegularExpression", "YAML"]),
  module("TemplateEngine", ["BaseEncoding", "Codec", "Digests", "RegularExpression", "TLS", "YAML"]),
  module("FilterExpression", ["Codec", "RegularExpression"]),
  module("Model", ["Codec", "Cron"]),
  module("Gossip"),
  module("ProxyConfig", ["Codec"]),
  module("TLS", ["CGnuTLS"]),
  module("JWT", ["BaseEncoding", "Codec", "CGnuTLS"]),
  module("Supervisor", ["Linux", "Isolation", "Codec"]),
  module("Login", ["BaseEncoding", "Codec", "Digests", "FilterExpression", "HTTP", "JWT", "Linux", "Model"]),
  module("HCLSchema", ["HCL", "Codec"]),
  module("Jobspec", ["HCL", "HCLSchema", "Model", "Codec"]),
  module("ACL", ["HCL", "HCLSchema", "Model", "Codec"]),
  module("State", ["Model", "Codec"]),
  module("Scheduler", ["Codec", "Model", "State", "RegularExpression"]),
  module("Autoscaler", ["Codec", "HCL", "HCLSchema", "Model", "Scheduler", "State"]),
  module("Replica", ["Codec", "Cron", "Model", "Raft", "Scheduler", "State"]),
  module("Transport", ["Linux", "Codec", "TLS", "CNet"]),
  module("GRPC", ["Linux", "TLS", "CNet", "CNghttp2"]),
  module("Storage", ["Linux", "Codec", "CSQLite"]),
  module(
    "HTTP", ["BaseEncoding", "Digests", "Linux", "Codec", "TLS", "CMicrohttpd", "CCurl", "CGnuTLS", "CNet", "CZ"]),
  module(
    "Server",
    [
      "Telemetry",
      "Linux", "Log", "Codec", "JWT", "Cron", "Model", "Raft", "State", "Scheduler", "Replica", "Storage", "Transport",
      "Jobspec", "ACL", "Digests", "TLS",
    ]
  ),
  .target(
    name: "WebUI", dependencies: ["Codec", "HTTP", "Linux", "CWebUI"], exclude: ["app"],
    swiftSettings: strict + [.unsafeFlags(["-Osize"], .when(configuration: .release))]),
  module("AWS", ["Codec", "HTTP", "Linux"]),
  module("Artifact", ["AWS", "BaseEncoding", "Digests", "Linux", "HTTP", "CArchive", "CZ"]),
  module("Images", ["Artifact", "BaseEncoding", "Codec", "Digests", "Linux", "HTTP", "CArchive"]),
  module("Cloud", ["AWS", "Codec", "HTTP", "JWT", "Linux", "RegularExpression"]),
  module("ConsulAPI", ["BaseEncoding", "Codec", "HTTP", "Linux", "Log", "Telemetry"]),
  module("Membership", ["Linux", "Log", "Telemetry", "Codec", "Model", "Gossip", "TLS", "Transport", "CNet"]),
  module("Drivers", ["Linux", "Isolation", "Supervisor", "Codec", "Model", "Images"]),
  module("VaultAPI", ["Codec", "HTTP"]),
  module("Devices", ["Linux", "Codec", "Model"]),
  module("LogForwarding", ["Linux", "Log", "Codec", "Supervisor", "HTTP", "TLS", "Transport", "CNet"]),
  module("Proxy", ["Linux", "Log", "Codec", "ProxyConfig", "CGnuTLS", "CNet", "CNghttp2"]),
  module("CSI", ["GRPC", "Model"]),
  module("Plugins", ["Codec", "Devices", "Drivers", "GRPC", "HCL", "Isolation", "Linux", "Log", "Model"]),
  module("NVIDIA", ["Linux", "Codec", "YAML", "Model", "Devices", "CNVML"]),
  module(
    "Client",
    [
      "Telemetry",
      "ConsulAPI",
      "Linux", "Log", "GRPC", "Codec", "VaultAPI", "TemplateEngine", "Model", "Isolation", "Supervisor", "Drivers",
      "Devices", "Plugins", "AWS", "Cloud",
      "Artifact", "LogForwarding",
      "Images", "HTTP", "Storage", "Transport", "Cron", "RegularExpression", "CNI", "CNIPlugins", "Netlink", "CSI",
      "DNS", "ProxyConfig", "TLS",
    ]),
  module(
    "API",
    [
      "Telemetry",
      "Digests", "Linux", "Log", "HCL", "ConsulAPI", "Codec", "FilterExpression", "Model", "Jobspec", "HTTP",
      "Transport", "Gossip", "Login",
      "Membership",
      "Images", "Server", "Client",
      "State", "Scheduler", "ACL",
    ]),
  module(
    "Autoscaling",
    [
      "AWS", "Autoscaler", "BaseEncoding", "Codec", "HCLSchema", "HTTP", "Linux", "Log", "Model", "Server", "State",
      "Telemetry", "Transport",
    ]),
  module("Doctor", ["Linux", "Isolation", "Codec", "TLS", "CNI", "Drivers", "Client", "CTimex"]),
  module(
    "Agent",
    [
      "Telemetry",
      "ConsulAPI",
      "Doctor", "CCommit", "Autoscaling", "CNet", "Cloud", "LogForwarding", "BaseEncoding",
      "Digests", "Linux", "Log", "Codec", "VaultAPI", "JWT", "HCL", "HCLSchema", "Model", "TLS", "HTTP", "Transport",
      "Membership",
      "Storage", "Artifact", "Images", "Replica", "Server",
      "Client", "API", "WebUI",
    ]),
  module(
    "CommandLine",
    [
      "Linux", "TLS", "Codec", "VaultAPI", "Model", "HCL", "HCLSchema", "Jobspec", "HTTP", "TemplateEngine", "Images",
      "Server",
      "CCommit",
      "ConsulAPI",
    ]),
]

/// For programs that run on every node or for every task. Being a linker setting, it lets them share compiled modules with
/// `serai`.
let staticInRelease: [LinkerSetting] = [.unsafeFlags(["-static-executable"], .when(configuration: .release))]

let executables: [Target] = [
  .executableTarget(name: "serai-device-nvidia", dependencies: ["NVIDIA"], swiftSettings: strict),
  .executableTarget(name: "serai-proxy", dependencies: ["Proxy"], swiftSettings: strict),
  .executableTarget(name: "serai", dependencies: ["Agent", "CommandLine", "CJemalloc"], swiftSettings: strict),
  .executableTarget(
    name: "serai-supervisor", dependencies: ["Supervisor"], swiftSettings: strict, linkerSettings: staticInRelease),
  .executableTarget(
    name: "serai-cni", dependencies: ["CNIPlugins"], path: "cni-plugins/serai-cni", swiftSettings: strict,
    linkerSettings: staticInRelease),
]

/// Programs and parts that tests and benchmarks drive; nothing of them is installed.
let testPrograms: [Target] = [
  .target(
    name: "Simulation",
    dependencies: ["Autoscaler", "Codec", "Gossip", "Model", "Raft", "Replica", "Scheduler", "State"],
    path: "Tests/Simulation/Simulator", swiftSettings: strict),
  .target(name: "TestOracles", path: "Tests/Support/TestOracles", swiftSettings: strict),
  .target(name: "CTunnel", path: "Tests/Support/CTunnel"),
  .target(
    name: "TestJobfiles", dependencies: ["HCL", "Jobspec", "Model"], path: "Tests/Support/TestJobfiles",
    swiftSettings: strict),
  .executableTarget(
    name: "serai-sim", dependencies: ["Simulation"], path: "Tests/Simulation/serai-sim", swiftSettings: strict),
  .target(
    name: "IsolationAttempts", dependencies: ["Linux"], path: "Tests/Isolation/Attempts", swiftSettings: strict),
  .target(
    name: "HCLOracleProtocol", dependencies: ["HCL"], path: "Tests/Conformance/HCLOracleProtocol", swiftSettings: strict
  ),
  .executableTarget(
    name: "serai-hcl", dependencies: ["HCLOracleProtocol"], path: "Tests/Conformance/serai-hcl", swiftSettings: strict),
  .executableTarget(
    name: "codec-bench", dependencies: ["Codec", "Model"], path: "Tests/Benchmarks/codec", swiftSettings: strict),
  .executableTarget(
    name: "serai-bench",
    dependencies: [
      "Codec", "Drivers", "HTTP", "Isolation", "Linux", "Model", "Scheduler", "State", "Supervisor", "Transport",
    ],
    path: "Tests/Benchmarks/serai-bench", swiftSettings: strict),
  .executableTarget(
    name: "net-bench", dependencies: ["HTTP", "Transport"], path: "Tests/Benchmarks/net-bench", swiftSettings: strict),
  .executableTarget(
    name: "cni-bench", dependencies: ["CNI", "CNIPlugins", "Linux", "Netlink"], path: "Tests/Benchmarks/cni-bench",
    swiftSettings: strict),
  .executableTarget(
    name: "isolation-bench", dependencies: ["Supervisor", "Isolation", "Linux"],
    path: "Tests/Benchmarks/isolation-bench",
    exclude: ["stamp.c"], swiftSettings: strict),
  .executableTarget(
    name: "serai-device-test", dependencies: ["Devices", "Model", "Codec", "Linux"],
    path: "Tests/Support/serai-device-test",
    swiftSettings: strict),
  .executableTarget(
    name: "serai-hcldec", dependencies: ["HCL", "Linux"], path: "Tests/Conformance/serai-hcldec", swiftSettings: strict),
  .target(
    name: "TemplateOracleProtocol", dependencies: ["TemplateEngine", "TestOracles"],
    path: "Tests/Conformance/TemplateOracleProtocol",
    swiftSettings: strict),
  .executableTarget(
    name: "serai-template", dependencies: ["TemplateEngine", "TemplateOracleProtocol"],
    path: "Tests/Conformance/serai-template",
    swiftSettings: strict),
  .executableTarget(
    name: "serai-scheduler-bench",
    dependencies: ["Replica", "Raft", "Scheduler", "State", "Storage", "Model", "Codec"],
    path: "Tests/Benchmarks/serai-scheduler-bench", swiftSettings: strict),
]

let testTargets: [Target] = [
  tests("RaftTests", ["Raft", "Simulation", "Linux"]),
  tests("ReplicaTests", ["Replica", "Raft", "State", "Scheduler", "Model", "Codec"]),
  tests("LayoutTests", []),
  tests("DocumentationTests", ["API", "Agent", "CommandLine", "HCLSchema", "HTTP", "Jobspec", "Linux"]),
  tests(
    "IntegrationTests",
    [
      "HTTP", "CTunnel", "Codec", "Model", "Linux", "Simulation", "Transport", "IsolationAttempts", "serai",
      "serai-supervisor", "serai-cni", "serai-proxy",
      "serai-device-test", "serai-device-nvidia", "Isolation", "BaseEncoding", "Images",
    ], path: "Tests/Integration"),
  tests("LoginTests", ["Login", "BaseEncoding", "Codec", "Digests", "HTTP", "JWT", "Model"]),
  tests("LogTests", ["Log"]),
  tests("TelemetryTests", ["Telemetry"]),
  tests("LogForwardingTests", ["LogForwarding", "Codec", "HTTP", "Linux", "Log", "Supervisor"]),
  tests("BaseEncodingTests", ["BaseEncoding"]),
  tests("DigestsTests", ["BaseEncoding", "Digests"]),
  tests("YAMLTests", ["YAML"]),
  tests("GRPCTests", ["GRPC", "Linux"]),
  tests("ProxyTests", ["Proxy", "ProxyConfig", "Codec", "Linux", "CNet", "serai-proxy"]),
  tests("GossipTests", ["Gossip"]),
  tests("TLSTests", ["TLS"]),
  tests("JWTTests", ["JWT", "BaseEncoding", "Codec", "Linux"]),
  tests("MembershipTests", ["Membership", "Gossip", "Model", "Codec", "Linux", "Log", "Transport"]),
  tests("CommandLineTests", ["CommandLine", "HTTP", "Codec", "Model"]),
  tests("LinuxTests", ["Linux"]),
  tests("IsolationTests", ["Isolation", "Linux"]),
  tests(
    "SupervisorTests", ["Supervisor", "Isolation", "Linux", "IsolationAttempts", "serai-supervisor"],
    path: "Tests/Isolation/SupervisorTests"),
  tests("CNITests", ["CNI", "CNIPlugins", "Netlink", "Linux", "Codec", "serai-cni"]),
  tests("CodecTests", ["Codec"]),
  tests("ArtifactTests", ["Artifact", "BaseEncoding", "Digests", "HTTP", "Linux"]),
  tests("ImagesTests", ["Images", "Artifact", "BaseEncoding", "Codec", "HTTP", "Linux"]),
  tests("CloudTests", ["Cloud", "AWS", "BaseEncoding", "Codec", "Digests", "HTTP", "JWT", "Linux"]),
  tests("DriversTests", ["Drivers", "Images", "Isolation", "Linux", "Supervisor", "Codec", "Model"]),
  tests(
    "ClientTests",
    [
      "VaultAPI", "ConsulAPI", "ProxyConfig",
      "Client", "Drivers", "Isolation", "Linux", "Log", "Model", "Codec", "Storage", "Supervisor", "TemplateEngine",
      "Transport", "serai-supervisor", "TestJobfiles", "CNI", "CNIPlugins", "Netlink", "DNS",
    ]),
  tests("DoctorTests", ["Doctor", "Client", "Linux", "TLS"]),
  tests("DevicesTests", ["Devices", "Model", "Codec", "Linux", "serai-device-test"]),
  tests("PluginsTests", ["Plugins", "Codec", "GRPC", "HCL", "Isolation"]),
  tests("NVIDIATests", ["NVIDIA", "Devices", "Model", "Codec", "Linux"]),
  tests("StorageTests", ["Storage", "Linux", "Codec"]),
  tests("ACLTests", ["ACL", "Model"]),
  tests("AutoscalerTests", ["Autoscaler", "Codec", "Model", "Scheduler", "Simulation", "State", "TestJobfiles"]),
  tests("StateTests", ["State", "Model", "Codec"]),
  tests("ModelTests", ["Model", "Codec"]),
  tests("HTTPTests", ["HTTP", "Linux", "TLS", "CNet", "CZ"]),
  tests("WebUITests", ["WebUI", "HTTP", "Codec"]),
  tests("TransportTests", ["Transport", "Linux", "TLS", "CNet"]),
  tests("RegularExpressionTests", ["RegularExpression"]),
  tests("DNSTests", ["DNS"]),
  tests("CronTests", ["Cron", "TestOracles"]),
  tests("FilterExpressionTests", ["FilterExpression", "Codec"]),
  tests("HCLTests", ["HCL"]),
  tests(
    "OracleTests",
    [
      "Codec", "Cron", "FilterExpression", "FilterExpressionTests", "HCL", "HCLOracleProtocol", "Jobspec", "Model",
      "Scheduler",
      "TemplateEngine", "TemplateOracleProtocol", "TestOracles", "serai-hcldec",
    ], path: "Tests/Conformance/OracleTests"),
  tests("JobspecTests", ["Jobspec", "HCL", "HCLSchema", "Codec", "Model", "TestJobfiles"]),
  tests("TemplateEngineTests", ["TemplateEngine", "TemplateOracleProtocol", "TestOracles"]),
  tests("SchedulerTests", ["Scheduler", "State", "Model", "Codec", "TestJobfiles", "TestOracles"]),
  tests(
    "ServerTests",
    [
      "Server", "JWT", "Replica", "Raft", "Linux", "Log", "HCL", "Jobspec", "Model", "Codec", "State", "Storage",
      "Transport", "TLS",
      "TestJobfiles", "TestOracles",
    ]),
  tests("APITests", ["API", "Server", "Client", "Linux", "Log", "HTTP", "Model", "Codec", "State", "Transport"]),
  tests(
    "AgentTests",
    ["Agent", "Telemetry", "Client", "ConsulAPI", "HCL", "HCLSchema", "Linux", "Log", "Model", "Codec", "Server"]),
]

/// The targets that `roots` need, directly or not.
func targets(neededBy roots: [String], among all: [Target]) -> [Target] {
  var needed: Set<String> = []
  var pending: [String] = roots
  while let name = pending.popLast() {
    guard needed.insert(name).inserted, let target = all.first(where: { $0.name == name }) else { continue }
    for case .byNameItem(let dependency, _) in target.dependencies { pending.append(dependency) }
  }
  return all.filter { needed.contains($0.name) }
}

let allTargets: [Target] = shims + modules + executables + testPrograms + testTargets

// SwiftPM builds every test target into one bundle. SERAI_TARGETS=A,B leaves out what those targets do not need, which
// is how `make test FILTER=…` gets by with a fraction of the build.
let selectedTargets: [Target] =
  Context.environment["SERAI_TARGETS"].map {
    targets(neededBy: $0.split(separator: ",").map(String.init), among: allTargets)
  } ?? allTargets

let package = Package(
  name: "serai",
  products: executables.filter { program in selectedTargets.contains { $0.name == program.name } }
    .map { .executable(name: $0.name, targets: [$0.name]) },
  targets: selectedTargets
)

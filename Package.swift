// swift-tools-version: 6.1
import PackageDescription

// This is the one list of what each module may import. Sources/README.md says what the modules are for and gives their layers.
// Tests/Unit/Project/LayoutTests holds the import lines against both.

let strict: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
]

/// The modules whose inner loops show in the benchmarks. Release builds optimise the others for size, which compiles faster.
/// None is left unoptimised: in the CLI that made every command a fifth slower.
let optimisedForSpeed: Set<String> = ["Codec", "Model", "State", "Reconciler", "Scheduler"]

/// Small modules in which the tests spend much time. Optimising them in debug builds too saves several times what it costs the
/// compiler. Assertions stay on.
let optimisedInDebug: Set<String> = ["Codec", "Gossip"]

/// The last component of `Group/Name`.
func name(of folder: String) -> String { String(folder.split(separator: "/").last ?? "") }

/// - Parameter folder: below Sources, unless `path` says where else.
func module(_ folder: String, _ dependencies: [String] = [], path: String? = nil, exclude: [String] = []) -> Target {
  let level: String = optimisedForSpeed.contains(name(of: folder)) ? "-O" : "-Osize"
  var settings: [SwiftSetting] = strict + [.unsafeFlags([level], .when(configuration: .release))]
  // Each process uses a small part of these, which the linker can then put together. See `orderedByUse`.
  if folder.hasPrefix("Interface/") || folder.hasPrefix("Node/") {
    settings.append(.unsafeFlags(["-Xfrontend", "-function-sections"], .when(configuration: .release)))
  }
  if optimisedInDebug.contains(name(of: folder)) {
    settings.append(.unsafeFlags(["-O", "-assert-config", "Debug"], .when(configuration: .debug)))
  }

  // Every module may use locks, as it may use the standard library.
  let dependencies: [String] = dependencies + (name(of: folder) == "Locks" ? [] : ["Locks"])
  return .target(
    name: name(of: folder), dependencies: dependencies.map { .init(stringLiteral: $0) },
    path: path ?? "Sources/\(folder)", exclude: exclude, swiftSettings: settings)
}

func program(_ name: String, _ dependencies: [String], path: String? = nil, linker: [LinkerSetting] = []) -> Target {
  .executableTarget(
    name: name, dependencies: dependencies.map { .init(stringLiteral: $0) }, path: path ?? "Sources/Programs/\(name)",
    swiftSettings: strict, linkerSettings: linker)
}

/// - Parameter folder: below Tests/Unit, unless `path` says where else.
func tests(_ folder: String, _ dependencies: [String], path: String? = nil, exclude: [String] = []) -> Target {
  .testTarget(
    name: name(of: folder), dependencies: dependencies.map { .init(stringLiteral: $0) },
    path: path ?? "Tests/Unit/\(folder)", exclude: exclude, swiftSettings: strict)
}

/// A library for tests.
/// - Parameter folder: below Tests, unless `path` says where else.
func fixture(_ folder: String, _ dependencies: [String] = [], path: String? = nil) -> Target {
  .target(
    name: name(of: folder), dependencies: dependencies.map { .init(stringLiteral: $0) },
    path: path ?? "Tests/\(folder)", swiftSettings: strict)
}

/// A program for tests or benchmarks.
/// - Parameter folder: below Tests, unless `path` says where else.
func tool(_ folder: String, _ dependencies: [String], path: String? = nil, exclude: [String] = []) -> Target {
  .executableTarget(
    name: name(of: folder), dependencies: dependencies.map { .init(stringLiteral: $0) },
    path: path ?? "Tests/\(folder)", exclude: exclude, swiftSettings: strict)
}

func shim(_ name: String) -> Target { .target(name: name, path: "CShims/\(name)") }

func library(_ name: String, _ package: String) -> Target {
  .systemLibrary(name: name, path: "CShims/\(name)", pkgConfig: package)
}

/// The functions of Swift's runtime that debug builds check for a held lock. See CShims/CLockCheck/wake_check.c.
let wakingFunctions: [String] = [
  "$sScC6resume9returningyxn_tF", "$sScC6resume8throwingyq_n_tF", "$sScT6cancelyyF", "$sScS12ContinuationV6finishyyF",
  "$sScS12ContinuationV5yieldyAB11YieldResultOyx__GxnF", "$sScS12ContinuationV5yieldAB11YieldResultOyyt__GyytRszlF",
  "$sScs12ContinuationV5yieldyAB11YieldResultOyxq___GxnF", "$sScs12ContinuationV6finish8throwingyq_Sgn_tF",
]

let shims: [Target] = [
  .target(
    name: "CLockCheck", path: "CShims/CLockCheck",
    cSettings: [.define("SERAI_CHECK_WAKES", .when(configuration: .debug))],
    linkerSettings: [
      .unsafeFlags(wakingFunctions.flatMap { ["-Xlinker", "--wrap=\($0)"] }, .when(configuration: .debug))
    ]),
  shim("CLinux"),
  .systemLibrary(name: "CNet", path: "CShims/CNet"),
  library("CSeccomp", "libseccomp"),
  library("CCap", "libcap"),
  library("CNetlink", "libnl-3.0"),
  library("CSQLite", "sqlite3"),
  shim("CMicrohttpd"),
  shim("CCurl"),
  shim("CGnuTLS"),
  library("CZ", "zlib"),
  shim("CArchive"),
  shim("CYAML"),
  shim("CNghttp2"),
  .systemLibrary(name: "CTimex", path: "CShims/CTimex"),
  shim("CHostFiles"),
  shim("CSocketRights"),
  shim("CCallBroker"),
  shim("CLoop"),
  shim("CFileTrees"),
  shim("CTransfer"),
  shim("CCommit"),
  shim("CWebUI"),
  shim("CNVML"),
  shim("CCrypt"),
  .target(name: "CJemalloc", path: "CShims/CJemalloc", linkerSettings: [.linkedLibrary("jemalloc")]),
]

let modules: [Target] = [
  module("Base/Locks", ["CLockCheck"]),
  module("Base/Linux", ["CLinux"]),
  module("Base/Async", ["Linux"]),
  module("Base/Net", ["CNet", "Linux"]),
  module("Base/LocalPeers", ["Linux", "Net"]),
  module("Base/Log", ["Async", "BaseEncoding"]),
  module("Base/Telemetry", ["Linux"]),
  module("Base/BaseEncoding"),
  module("Base/Digests", ["CCrypt", "CGnuTLS"]),
  module("Base/Codec", ["BaseEncoding"]),
  module("Base/Storage", ["Async", "BaseEncoding", "CSQLite", "Codec", "Linux"]),

  module("Protocols/DNS"),
  module("Protocols/TLS", ["CGnuTLS"]),
  module("Protocols/JWT", ["BaseEncoding", "CGnuTLS", "Codec", "TLS"]),
  module("Protocols/Transport", ["Async", "CNet", "Codec", "Linux", "Net", "TLS"]),
  module("Protocols/GRPC", ["BaseEncoding", "CNet", "CNghttp2", "Codec", "Linux", "Net", "TLS"]),
  module(
    "Protocols/HTTP",
    [
      "Async", "BaseEncoding", "CCurl", "CGnuTLS", "CMicrohttpd", "CNet", "CZ", "Codec", "Digests", "Linux", "Net",
      "TLS",
    ]),

  module("Languages/YAML", ["CYAML"]),
  module("Languages/Cron", ["BaseEncoding"]),
  module("Languages/RegularExpression", ["BaseEncoding"]),
  module("Languages/HCL", ["BaseEncoding", "Codec", "Digests", "RegularExpression", "YAML"]),
  module(
    "Languages/TemplateEngine", ["BaseEncoding", "CZ", "Codec", "Digests", "Net", "RegularExpression", "TLS", "YAML"]),
  module("Languages/FilterExpression", ["Codec", "RegularExpression"]),
  module("Languages/Jobspec", ["Codec", "HCL", "Model"]),

  module("Core/Raft"),
  module("Core/Model", ["Codec", "Cron"]),
  module("Core/Gossip"),
  module("Core/ACL", ["Codec", "HCL", "Model"]),
  module("Core/State", ["BaseEncoding", "Codec", "Model"]),
  module("Core/Reconciler", ["Codec", "Model", "State"]),
  module("Core/Scheduler", ["Codec", "Model", "Reconciler", "RegularExpression", "State"]),
  module("Core/PlanValidation", ["Codec", "Model", "State"]),
  module("Core/Explain", ["Codec", "Model", "Reconciler", "Scheduler", "State"]),
  module("Core/Autoscaler", ["Codec", "Explain", "HCL", "Model", "Scheduler", "State"]),
  module("Core/Notifier", ["Codec"]),
  module(
    "Core/Replica", ["Codec", "Cron", "Explain", "Model", "PlanValidation", "Raft", "Reconciler", "Scheduler", "State"]),

  module("Server/ClusterTrust", ["Async", "BaseEncoding", "Codec", "Digests", "Linux", "TLS", "Transport"]),
  module(
    "Server/Server",
    [
      "ACL", "Async", "ClusterTrust", "Codec", "Cron", "Digests", "Explain", "JWT", "Linux", "Log", "Model", "Net",
      "Raft", "Replica", "Scheduler", "State", "Storage", "TLS", "Telemetry", "TemplateEngine", "Transport",
    ]),
  module(
    "Server/Membership",
    ["Async", "CNet", "Codec", "Gossip", "Linux", "Log", "Model", "Net", "TLS", "Telemetry", "Transport"]),
  module(
    "Server/Notifications",
    [
      "Async", "Codec", "Explain", "HCL", "HTTP", "Linux", "Log", "Model", "Net", "Notifier", "Scheduler", "Server",
      "State",
    ]),
  module(
    "Server/Autoscaling",
    [
      "AWS", "Async", "Autoscaler", "BaseEncoding", "Codec", "HCL", "HTTP", "Linux", "Log", "Model", "Server", "State",
      "Telemetry", "Transport",
    ]),

  module(
    "Node/Sandbox/Isolation",
    ["CCallBroker", "CCap", "CHostFiles", "CLinux", "CSeccomp", "CSocketRights", "Codec", "FileTrees", "Linux"]),
  module("Node/Sandbox/Supervisor", ["Async", "Isolation", "Linux"]),
  module("Node/Sandbox/FileTrees", ["CFileTrees", "CHostFiles", "Linux"]),

  module("Node/Devices/Devices", ["Async", "Codec", "Linux", "Model"]),
  module("Node/Devices/NVIDIA", ["CNVML", "Codec", "Devices", "Linux", "Model", "YAML"]),

  module(
    "Node/Drivers/Artifact",
    ["AWS", "Async", "BaseEncoding", "CArchive", "CZ", "Codec", "Digests", "FileTrees", "HTTP", "Linux", "Net"]),
  module(
    "Node/Drivers/Images",
    ["Artifact", "Async", "BaseEncoding", "CArchive", "Codec", "Digests", "FileTrees", "HTTP", "Linux", "Net"]),
  module(
    "Node/Drivers/Drivers",
    [
      "Async", "BaseEncoding", "Codec", "Devices", "DriverValues", "FileTrees", "Images", "Isolation", "Linux", "Model",
      "Net", "Supervisor",
    ]),
  module("Node/Drivers/DriverValues", ["Codec"]),
  module(
    "Node/Drivers/DriverManagement",
    [
      "Async", "CNI", "CNIPlugins", "ClientConfig", "Codec", "Devices", "Drivers", "Fingerprint", "GRPC", "HCL",
      "Images", "Isolation", "Lifecycle", "Linux", "Log", "Model", "Net", "ProxyConfig", "Supervisor", "Workload",
    ]),

  module("Node/Allocations/Lifecycle", ["Codec", "DriverValues", "Model"]),
  module(
    "Node/Allocations/Workload",
    [
      "Async", "CLoop", "Codec", "Cron", "Drivers", "FileTrees", "HTTP", "Isolation", "Lifecycle", "Linux", "Log",
      "Model", "Net", "Netlink", "RegularExpression", "Supervisor",
    ]),
  module(
    "Node/Allocations/Templates",
    [
      "Async", "ClientConfig", "Codec", "ConsulAPI", "Drivers", "Fingerprint", "Lifecycle", "Linux", "Log", "Model",
      "ServerConnection", "TemplateEngine", "Workload",
    ]),
  module(
    "Node/Allocations/Secrets",
    [
      "Async", "ClientConfig", "Codec", "Drivers", "HTTP", "Lifecycle", "Linux", "Log", "Model", "ServerConnection",
      "TemplateEngine", "Templates", "Transport", "VaultAPI", "Workload",
    ]),
  module(
    "Node/Allocations/Runner",
    [
      "Async", "ClientConfig", "Codec", "Cron", "Devices", "DriverManagement", "Drivers", "Isolation", "Lifecycle",
      "Linux", "Log", "LogForwarding", "Model", "Net", "ServerConnection", "Storage", "Supervisor", "Telemetry",
      "Transfer", "Transport", "Workload",
    ]),

  module("Node/Network/Netlink", ["CNetlink", "Linux", "Net"]),
  module("Node/Network/CNI", ["Async", "CNIPlugins", "Codec", "Linux", "Net", "Netlink"]),
  module("Node/Network/ProxyConfig", ["BaseEncoding", "Codec", "Linux"]),
  module(
    "Node/Network/Proxy", ["Async", "CGnuTLS", "CNet", "CNghttp2", "Codec", "Linux", "Log", "Net", "ProxyConfig"]),
  module(
    "Node/Network/Services",
    [
      "Async", "ClientConfig", "Codec", "ConsulAPI", "DNS", "Drivers", "Fingerprint", "GRPC", "HTTP", "Isolation",
      "Lifecycle", "Linux", "Log", "Model", "Net", "Netlink", "Secrets", "ServerConnection", "Storage", "Templates",
      "Transport", "Workload",
    ]),
  module(
    "Node/Network/Networking",
    [
      "Async", "CNI", "CNIPlugins", "ClientConfig", "Codec", "ConsulAPI", "Drivers", "HTTP", "Isolation", "Lifecycle",
      "Linux", "Log", "Model", "Net", "Netlink", "ProxyConfig", "Secrets", "ServerConnection", "Services", "TLS",
      "Telemetry", "Transport", "Workload",
    ]),

  module(
    "Node/Storage/Transfer",
    [
      "Artifact", "Async", "CGnuTLS", "CLoop", "CTransfer", "Codec", "Drivers", "FileTrees", "Images", "Isolation",
      "Linux", "Model", "Supervisor", "Transport", "Workload",
    ]),
  module(
    "Node/Storage/Volumes",
    [
      "AWS", "Async", "ClientConfig", "Cloud", "Codec", "Drivers", "GRPC", "HTTP", "Isolation", "Lifecycle", "Linux",
      "Log", "Model", "ServerConnection", "Storage", "Supervisor", "Transfer", "Transport", "Workload",
    ]),

  module(
    "Node/Host/ClientConfig",
    [
      "Artifact", "Async", "CNI", "CNIPlugins", "Codec", "ConsulAPI", "HTTP", "Images", "Isolation", "Linux",
      "LogForwarding", "Model", "Net", "Supervisor", "VaultAPI",
    ]),
  module(
    "Node/Host/ServerConnection",
    [
      "Async", "ClientConfig", "ClusterTrust", "Codec", "Linux", "Log", "Model", "Net", "Storage", "Transport",
      "Workload",
    ]),
  module(
    "Node/Host/Fingerprint",
    [
      "Async", "ClientConfig", "Cloud", "Codec", "Isolation", "Lifecycle", "Linux", "Log", "Model", "Net",
      "RegularExpression", "TemplateEngine", "Workload",
    ]),
  module(
    "Node/Host/Client",
    [
      "Artifact", "Async", "CNI", "ClientConfig", "Codec", "Devices", "DriverManagement", "Drivers", "Fingerprint",
      "Images", "Isolation", "Lifecycle", "Linux", "Log", "LogForwarding", "Model", "Net", "Netlink", "Networking",
      "Runner", "Secrets", "ServerConnection", "Services", "Storage", "Supervisor", "Telemetry", "Templates",
      "Transport", "VaultAPI", "Volumes", "Workload",
    ]),
  module(
    "Node/Host/Doctor",
    [
      "CArchive", "CCrypt", "CCurl", "CGnuTLS", "CMicrohttpd", "CNI", "CNIPlugins", "CNghttp2", "CTimex", "CYAML",
      "ClientConfig", "Codec", "Drivers", "Isolation", "Linux", "Supervisor",
    ]),

  module(
    "Integrations/Login",
    ["Async", "BaseEncoding", "Codec", "Digests", "FilterExpression", "HTTP", "JWT", "Linux", "Model"]),
  module("Integrations/AWS", ["Async", "Codec", "HTTP", "Linux", "Net"]),
  module("Integrations/Cloud", ["AWS", "Async", "Codec", "HTTP", "JWT", "Linux", "Net", "RegularExpression"]),
  module("Integrations/ConsulAPI", ["Async", "BaseEncoding", "Codec", "HTTP", "Linux", "Log", "Net", "Telemetry"]),
  module("Integrations/VaultAPI", ["Async", "Codec", "HTTP", "Net"]),
  module(
    "Integrations/LogForwarding",
    ["Async", "CNet", "Codec", "HTTP", "Linux", "Log", "Net", "Supervisor", "TLS", "Transport"]),

  module("Interface/WebUI", ["CWebUI", "Codec", "HTTP", "Linux"], exclude: ["app"]),
  module(
    "Interface/API",
    [
      "ACL", "Async", "BaseEncoding", "Client", "Codec", "ConsulAPI", "Digests", "Explain", "FilterExpression",
      "Gossip", "HCL", "HTTP", "Images", "Jobspec", "Lifecycle", "Linux", "Log", "Login", "Membership", "Model", "Net",
      "Scheduler", "Server", "Services", "State", "TLS", "Telemetry", "Transfer", "Transport", "Volumes", "Workload",
    ]),
  module(
    "Interface/Agent",
    [
      "API", "Artifact", "Async", "Autoscaling", "BaseEncoding", "CCommit", "CNet", "Client", "ClientConfig", "Cloud",
      "ClusterTrust", "Codec", "ConsulAPI", "Digests", "Doctor", "Drivers", "Fingerprint", "HCL", "HTTP", "Images",
      "JWT", "Linux", "LocalPeers", "Log", "LogForwarding", "Membership", "Model", "Net", "Notifications", "Replica",
      "Server", "Services", "State", "Storage", "TLS", "Telemetry", "Transport", "VaultAPI", "WebUI",
    ]),
  module(
    "Interface/CommandLine",
    [
      "ACL", "Artifact", "Async", "BaseEncoding", "CCommit", "Codec", "ConsulAPI", "Cron", "FilterExpression", "HCL",
      "HTTP", "Images", "Jobspec", "Linux", "LocalPeers", "Log", "Model", "Net", "TLS", "TemplateEngine", "VaultAPI",
    ]),

  module("CNIPlugins", ["Codec", "Linux", "Net", "Netlink"], path: "cni-plugins/Plugins"),
]

/// For programs that run on every node or for every task. Being a linker setting, it lets them share compiled modules with
/// `serai`.
let staticInRelease: [LinkerSetting] = [.unsafeFlags(["-static-executable"], .when(configuration: .release))]

/// Puts the functions that a command, an idle agent and a task use side by side, so that each maps few pages of the program.
let orderedByUse: [LinkerSetting] = [
  .unsafeFlags(
    [
      "-use-ld=lld", "-Xlinker", "--no-warn-symbol-ordering",
      "-Xlinker", "--symbol-ordering-file=\(Context.packageDirectory)/debian/build/function-order.txt",
    ], .when(configuration: .release))
]

let executables: [Target] = [
  program("serai", ["Agent", "CJemalloc", "Codec", "CommandLine", "Drivers", "Model", "Server"], linker: orderedByUse),
  program("serai-device-nvidia", ["NVIDIA"]),
  program("serai-proxy", ["Proxy"]),
  program("serai-supervisor", ["Supervisor"], linker: staticInRelease),
  program("serai-cni", ["CNIPlugins"], path: "cni-plugins/serai-cni", linker: staticInRelease),
]

/// Programs and parts that tests and benchmarks drive; nothing of them is installed.
let testPrograms: [Target] = [
  fixture(
    "Simulation",
    [
      "Autoscaler", "Codec", "Drivers", "Explain", "Gossip", "HCL", "Jobspec", "Lifecycle", "Linux", "Model",
      "Promises", "Raft", "Replica", "Scheduler", "SeededRandom", "State", "Workload",
    ], path: "Tests/Simulation/Simulator"),
  fixture("Simulation/Promises", ["Codec", "SeededRandom"]),
  fixture("Support/SeededRandom"),
  fixture("Support/TestOracles"),
  .target(name: "CTunnel", path: "Tests/Support/CTunnel"),
  fixture("Support/TestJobfiles", ["Codec", "HCL", "Jobspec", "Model"]),
  tool("Simulation/serai-sim", ["Simulation"]),
  fixture("IsolationAttempts", ["Linux"], path: "Tests/Isolation/Attempts"),
  fixture("Conformance/HCLOracleProtocol", ["HCL", "SeededRandom"]),
  tool("Conformance/serai-hcl", ["HCLOracleProtocol"]),
  tool("codec-bench", ["Codec", "Model"], path: "Tests/Benchmarks/codec"),
  tool(
    "Benchmarks/serai-bench",
    [
      "Async", "Codec", "Drivers", "HTTP", "Isolation", "Linux", "Log", "Model", "Scheduler", "ServerConnection",
      "State", "Supervisor", "TLS", "Templates", "Transport",
    ]),
  tool("Benchmarks/net-bench", ["HTTP", "Transport"]),
  tool("Benchmarks/cni-bench", ["CNI", "CNIPlugins", "Linux", "Netlink"]),
  tool("Benchmarks/isolation-bench", ["Isolation", "Linux", "Supervisor"], exclude: ["stamp.c"]),
  tool("Support/serai-device-test", ["Codec", "Devices", "Linux", "Model"]),
  tool("Conformance/serai-hcldec", ["HCL", "Linux"]),
  fixture("Conformance/TemplateOracleProtocol", ["SeededRandom", "TemplateEngine"]),
  tool("Conformance/serai-template", ["TemplateEngine", "TemplateOracleProtocol"]),
  tool(
    "Benchmarks/serai-scheduler-bench",
    ["Codec", "Model", "PlanValidation", "Raft", "Replica", "Scheduler", "State", "Storage"]),
]

let testTargets: [Target] = [
  // A test target, because it imports Testing, which static builds do not have.
  tests("TestKit", ["Async", "Linux", "SeededRandom"], path: "Tests/Support/TestKit"),

  tests("Base/AsyncTests", ["Async", "Linux", "Locks"]),
  tests("Base/NetTests", ["Linux", "Net"]),
  tests("Base/LocalPeersTests", ["Linux", "LocalPeers", "Net", "TestKit"]),
  tests("Base/LogTests", ["Log", "TestKit"]),
  tests("Base/TelemetryTests", ["Telemetry"]),
  tests("Base/BaseEncodingTests", ["BaseEncoding"]),
  tests("Base/DigestsTests", ["BaseEncoding", "Digests"]),
  tests("Base/LinuxTests", ["Linux", "TestKit"]),
  tests("Base/CodecTests", ["BaseEncoding", "Codec", "TestKit"]),
  tests("Base/StorageTests", ["Codec", "Linux", "Storage", "TestKit"]),

  tests("Protocols/GRPCTests", ["GRPC", "Linux", "TestKit"]),
  tests("Protocols/TLSTests", ["TLS"]),
  tests("Protocols/JWTTests", ["BaseEncoding", "Codec", "JWT", "Linux", "TestKit"]),
  tests("Protocols/HTTPTests", ["Async", "CNet", "CZ", "HTTP", "Linux", "Net", "TLS", "TestKit"]),
  tests("Protocols/TransportTests", ["CNet", "Linux", "Net", "TLS", "TestKit", "Transport"]),
  tests("Protocols/DNSTests", ["DNS"]),

  tests("Languages/YAMLTests", ["YAML"]),
  tests("Languages/RegularExpressionTests", ["RegularExpression"]),
  tests("Languages/CronTests", ["BaseEncoding", "Cron", "TestKit", "TestOracles"]),
  tests("Languages/FilterExpressionTests", ["Codec", "FilterExpression"]),
  tests("Languages/HCLTests", ["HCL"]),
  tests("Languages/JobspecTests", ["Codec", "HCL", "Jobspec", "Model", "TestJobfiles"]),
  tests(
    "Languages/TemplateEngineTests", ["Codec", "TemplateEngine", "TemplateOracleProtocol", "TestKit", "TestOracles"]),

  tests("Core/RaftTests", ["Linux", "Raft", "TestKit"]),
  tests(
    "Core/ReplicaTests",
    ["Codec", "Explain", "Model", "PlanValidation", "Raft", "Replica", "Scheduler", "State", "TestJobfiles", "TestKit"]),
  tests("Core/NotifierTests", ["Codec", "Notifier", "TestKit"]),
  tests("Core/GossipTests", ["Gossip", "TestKit"]),
  tests("Core/ACLTests", ["ACL", "Model"]),
  tests("Core/AutoscalerTests", ["Autoscaler", "Codec", "Model", "Scheduler", "State", "TestJobfiles"]),
  tests("Core/StateTests", ["Codec", "Model", "State", "TestKit"]),
  tests("Core/ModelTests", ["Codec", "Model", "TestKit"]),
  tests(
    "Core/SchedulerTests",
    [
      "Codec", "Explain", "Model", "PlanValidation", "Reconciler", "Scheduler", "State", "TestJobfiles", "TestKit",
      "TestOracles",
    ]),

  tests("Server/ClusterTrustTests", ["ClusterTrust", "Codec", "TestKit", "Transport"]),
  tests("Server/MembershipTests", ["Codec", "Gossip", "Linux", "Log", "Membership", "Model", "TestKit", "Transport"]),
  tests(
    "Server/ServerTests",
    [
      "ACL", "Async", "ClusterTrust", "Codec", "Digests", "HCL", "JWT", "Jobspec", "Linux", "Log", "Model", "Raft",
      "Replica", "Scheduler", "Server", "ServerConnection", "State", "Storage", "TLS", "TestJobfiles", "TestKit",
      "Transport",
    ]),

  tests("Node/Sandbox/IsolationTests", ["Isolation", "Linux", "TestKit"]),
  tests("Node/Sandbox/FileTreesTests", ["FileTrees", "Linux", "TestKit"]),

  tests("Node/Devices/DevicesTests", ["Codec", "Devices", "Linux", "Model", "TestKit"]),
  tests("Node/Devices/NVIDIATests", ["Codec", "Devices", "Linux", "Model", "NVIDIA", "TestKit"]),

  tests(
    "Node/Drivers/ArtifactTests",
    ["Artifact", "BaseEncoding", "CArchive", "CJemalloc", "Digests", "HTTP", "Linux", "TLS", "TestKit"]),
  tests("Node/Drivers/ImagesTests", ["Codec", "HTTP", "Images", "Linux", "TestKit"]),
  tests(
    "Node/Drivers/DriversTests",
    ["Codec", "Devices", "Drivers", "Images", "Isolation", "Linux", "Locks", "Model", "Supervisor", "TestKit"]),
  tests(
    "Node/Drivers/DriverManagementTests",
    ["Codec", "Devices", "DriverManagement", "GRPC", "HCL", "Isolation", "Linux", "Model", "TestKit"]),

  tests(
    "Node/Allocations/WorkloadTests",
    ["Codec", "Drivers", "Isolation", "Linux", "Model", "Supervisor", "TestKit", "Workload"]),
  tests("Node/Allocations/LifecycleTests", ["Codec", "DriverValues", "Lifecycle", "Model", "TestJobfiles"]),
  tests("Node/Allocations/RunnerTests", ["Codec", "Isolation", "Linux", "Model", "Runner", "Storage", "TestKit"]),
  tests(
    "Node/Allocations/TemplatesTests",
    ["Codec", "Linux", "Model", "TemplateEngine", "Templates", "TestKit", "Workload"]),
  tests(
    "Node/Allocations/SecretsTests",
    ["Async", "Codec", "Lifecycle", "Log", "Model", "Secrets", "TemplateEngine", "Templates", "VaultAPI", "Workload"]),

  tests("Node/Network/ProxyTests", ["CNet", "Codec", "Linux", "Net", "Proxy", "ProxyConfig", "TestKit"]),
  tests("Node/Network/CNITests", ["CNI", "CNIPlugins", "Codec", "Linux", "Net", "Netlink", "TestKit"]),
  tests(
    "Node/Network/NetworkingTests",
    [
      "CNI", "CNIPlugins", "ClientConfig", "Codec", "ConsulAPI", "Drivers", "Model", "Net", "Netlink", "Networking",
      "ProxyConfig", "Services", "TestJobfiles", "Workload",
    ]),
  tests(
    "Node/Network/ServicesTests",
    [
      "Codec", "ConsulAPI", "DNS", "Lifecycle", "Linux", "Log", "Model", "Net", "Netlink", "ServerConnection",
      "Services", "TemplateEngine", "Templates", "TestJobfiles", "TestKit", "Workload",
    ]),

  tests(
    "Node/Storage/TransferTests", ["Async", "Codec", "FileTrees", "Linux", "Model", "TestKit", "Transfer", "Workload"],
    exclude: ["generated_tree.py"]),
  tests("Node/Storage/VolumesTests", ["Codec", "Drivers", "Linux", "Model", "TestKit", "Volumes", "Workload"]),

  tests(
    "Node/Host/ClientTests",
    [
      "Artifact", "CNI", "Client", "ClientConfig", "Codec", "Isolation", "Lifecycle", "Linux", "Log", "Model",
      "Netlink", "Runner", "ServerConnection", "Storage", "Supervisor", "TestJobfiles", "TestKit", "Transport",
      "Workload",
    ]),
  tests(
    "Node/Host/ClientConfigTests", ["Async", "ClientConfig", "Codec", "Isolation", "Linux", "Model", "Supervisor"]),
  tests(
    "Node/Host/FingerprintTests",
    ["ClientConfig", "Codec", "Fingerprint", "Linux", "Model", "Net", "TestKit", "Workload"]),
  tests(
    "Node/Host/ServerConnectionTests", ["Codec", "Log", "Model", "ServerConnection", "Storage", "TestKit", "Transport"]),
  tests("Node/Host/DoctorTests", ["ClientConfig", "Doctor", "Linux", "TestKit"]),

  tests("Integrations/LoginTests", ["BaseEncoding", "Codec", "Digests", "HTTP", "JWT", "Login", "Model", "TestKit"]),
  tests("Integrations/LogForwardingTests", ["Codec", "HTTP", "Linux", "Log", "LogForwarding", "TestKit"]),
  tests(
    "Integrations/CloudTests", ["AWS", "BaseEncoding", "Cloud", "Codec", "Digests", "HTTP", "JWT", "Linux", "TestKit"]),

  tests("Interface/CommandLineTests", ["Codec", "CommandLine", "HCL", "HTTP", "Linux", "Model", "TLS", "TestKit"]),
  tests("Interface/WebUITests", ["Codec", "HTTP", "WebUI"]),
  tests(
    "Interface/APITests",
    [
      "ACL", "API", "Async", "Codec", "Explain", "HTTP", "JWT", "Linux", "Log", "Model", "Replica", "Server", "State",
      "Telemetry", "TestKit", "Transport",
    ]),
  tests(
    "Interface/AgentTests",
    [
      "Agent", "ClientConfig", "ClusterTrust", "Codec", "ConsulAPI", "Doctor", "HCL", "HTTP", "Linux", "Log",
      "Membership", "Model", "Server", "TLS", "Telemetry", "TestKit", "VaultAPI",
    ]),

  tests("Project/LayoutTests", ["Linux", "TestKit"]),
  tests(
    "Project/DocumentationTests",
    [
      "API", "Agent", "Codec", "CommandLine", "Drivers", "HCL", "HTTP", "Jobspec", "Linux", "Model", "TestKit",
      "VaultAPI",
    ],
    exclude: ["Data"]),

  tests(
    "IntegrationTests",
    [
      "ACL", "API", "Async", "BaseEncoding", "CTunnel", "Client", "ClusterTrust", "Codec", "HTTP", "Images",
      "Isolation", "IsolationAttempts", "Linux", "Log", "Model", "Net", "SeededRandom", "Server", "Simulation",
      "TestKit", "Transport",
    ], path: "Tests/Integration"),
  tests(
    "SupervisorTests", ["Async", "Isolation", "IsolationAttempts", "Linux", "Supervisor", "TestKit"],
    path: "Tests/Isolation/SupervisorTests"),
  tests("SimulatorTests", ["Linux", "Promises", "Simulation", "TestKit"], path: "Tests/Simulation/SimulatorTests"),
  tests(
    "OracleTests",
    [
      "Codec", "Cron", "FilterExpression", "FilterExpressionTests", "HCL", "HCLOracleProtocol", "Jobspec", "Model",
      "Scheduler", "TemplateEngine", "TemplateOracleProtocol", "TestKit", "TestOracles",
    ], path: "Tests/Conformance/OracleTests"),
]

/// What a test target needs without importing it, mostly programs that it starts. As dependencies they would have it compiled
/// again whenever they are linked.
let usedByTests: [String: [String]] = [
  "CNITests": ["serai-cni"],
  "ClientTests": ["serai-supervisor"],
  "DevicesTests": ["serai-device-test"],
  "IntegrationTests": executables.map(\.name) + ["serai-device-test", "serai-sim"],
  "OracleTests": ["serai-hcldec"],
  "ProxyTests": ["serai-proxy"],
  "SupervisorTests": ["serai-supervisor"],
]

let allTargets: [Target] = shims + modules + executables + testPrograms + testTargets

/// The targets that `roots` need, directly or not, and the roots themselves.
func targets(neededBy roots: [String], among all: [Target], orUsed used: [String: [String]]) -> [Target] {
  var needed: Set<String> = []
  var pending: [String] = roots
  while let name = pending.popLast() {
    guard needed.insert(name).inserted, let target = all.first(where: { $0.name == name }) else { continue }
    for case .byNameItem(let dependency, _) in target.dependencies { pending.append(dependency) }
    pending += used[name] ?? []
  }
  return all.filter { needed.contains($0.name) }
}

// SwiftPM compiles a target again only when a direct dependency has changed, but the layout of a struct also comes from those
// below. So it is told of them all. `make check` reads these lists from `swift package dump-package`, with `usedByTests` added.
let alsoListed: [String: [String]] = Context.environment["SERAI_LIST_USED"] == nil ? [:] : usedByTests
let importedTargets: [[Target]] = allTargets.map { targets(neededBy: [$0.name], among: allTargets, orUsed: alsoListed) }
for (target, imported) in zip(allTargets, importedTargets) where !target.dependencies.isEmpty {
  target.dependencies = imported.filter { $0 !== target }.map { .init(stringLiteral: $0.name) }
}

// SwiftPM builds every test target into one bundle. SERAI_TARGETS=A,B leaves out what those targets do not need, which
// is how `make check` and `make test FILTER=…` get by with a fraction of the build.
let selectedTargets: [Target] =
  Context.environment["SERAI_TARGETS"].map {
    targets(neededBy: $0.split(separator: ",").map(String.init), among: allTargets, orUsed: usedByTests)
  } ?? allTargets

let package = Package(
  name: "serai",
  products: executables.filter { program in selectedTargets.contains { $0.name == program.name } }
    .map { .executable(name: $0.name, targets: [$0.name]) },
  targets: selectedTargets
)

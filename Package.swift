// swift-tools-version: 6.1
import PackageDescription

// The layers and what each module is for: Sources/README.md. A test (Tests/Unit/Project/LayoutTests) reads the import lines and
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
  .target(name: "CHostFiles", path: "CShims/CHostFiles"),
  .target(name: "CSocketRights", path: "CShims/CSocketRights"),
  .target(name: "CCallBroker", path: "Sources/Node/Isolation/Broker"),
  .target(name: "CLoop", path: "CShims/CLoop"),
  .target(name: "CFileTrees", path: "CShims/CFileTrees"),
  .target(name: "CTransfer", path: "CShims/CTransfer"),
  .target(name: "CCommit", path: "CShims/CCommit"),
  .target(name: "CWebUI", path: "CShims/CWebUI"),
  .target(name: "CNVML", path: "CShims/CNVML"),
  .target(name: "CCrypt", path: "CShims/CCrypt"),
  .target(name: "CJemalloc", path: "CShims/CJemalloc", linkerSettings: [.linkedLibrary("jemalloc")]),
]

let modules: [Target] = [
  module("Base/Locks", ["CLockCheck"]),
  module("Base/Linux", ["CLinux"]),
  module("Base/Async", ["Linux"]),
  module("Base/Net", ["CNet", "Linux"]),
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
  module("Protocols/GRPC", ["CNet", "CNghttp2", "Codec", "Linux", "Net", "TLS"]),
  module(
    "Protocols/HTTP",
    [
      "Async", "BaseEncoding", "CCurl", "CGnuTLS", "CMicrohttpd", "CNet", "CZ", "Codec", "Digests", "Linux", "Net",
      "TLS",
    ]),

  module("Languages/YAML", ["CYAML"]),
  module("Languages/Cron", ["BaseEncoding"]),
  module("Languages/RegularExpression"),
  module("Languages/HCL", ["BaseEncoding", "Digests", "RegularExpression", "YAML"]),
  module("Languages/TemplateEngine", ["BaseEncoding", "Codec", "Digests", "Net", "RegularExpression", "TLS", "YAML"]),
  module("Languages/FilterExpression", ["Codec", "RegularExpression"]),
  module("Languages/HCLSchema", ["Codec", "HCL"]),
  module("Languages/Jobspec", ["Codec", "HCL", "HCLSchema", "Model"]),

  module("Core/Raft"),
  module("Core/Model", ["Codec", "Cron"]),
  module("Core/Gossip", []),
  module("Core/ACL", ["Codec", "HCL", "HCLSchema", "Model"]),
  module("Core/State", ["BaseEncoding", "Codec", "Model"]),
  module("Core/Scheduler", ["Codec", "Model", "RegularExpression", "State"]),
  module("Core/PlanValidation", ["Codec", "Model", "State"]),
  module("Core/Explain", ["Codec", "Model", "Scheduler", "State"]),
  module("Core/Autoscaler", ["Codec", "Explain", "HCL", "HCLSchema", "Model", "Scheduler", "State"]),
  module("Core/Notifier", ["Codec"]),
  module("Core/Replica", ["Codec", "Cron", "Explain", "Model", "PlanValidation", "Raft", "Scheduler", "State"]),

  module(
    "Server/Server",
    [
      "ACL", "Async", "Codec", "Cron", "Digests", "Explain", "JWT", "Linux", "Log", "Model", "Net", "Raft", "Replica",
      "Scheduler", "State", "Storage", "TLS", "Telemetry", "TemplateEngine", "Transport",
    ]),
  module(
    "Server/Membership",
    ["Async", "CNet", "Codec", "Gossip", "Linux", "Log", "Model", "Net", "TLS", "Telemetry", "Transport"]),
  module(
    "Server/Notifications",
    [
      "Async", "Codec", "Explain", "HCLSchema", "HTTP", "Linux", "Log", "Model", "Net", "Notifier", "Scheduler",
      "Server", "State",
    ]),
  module(
    "Server/Autoscaling",
    [
      "AWS", "Async", "Autoscaler", "BaseEncoding", "Codec", "HCLSchema", "HTTP", "Linux", "Log", "Model", "Server",
      "State", "Telemetry", "Transport",
    ]),

  module(
    "Node/Isolation",
    ["CCallBroker", "CCap", "CHostFiles", "CSeccomp", "CSocketRights", "Codec", "FileTrees", "Linux"],
    exclude: ["Broker"]),
  module("Node/Netlink", ["CNetlink", "Linux", "Net"]),
  module("Node/CNI", ["Async", "CNIPlugins", "Codec", "Linux", "Net", "Netlink"]),
  module("Node/ProxyConfig", ["Codec", "Linux"]),
  module("Node/Supervisor", ["Async", "Isolation", "Linux"]),
  module("Node/FileTrees", ["CFileTrees", "CHostFiles", "Linux"]),
  module(
    "Node/Artifact", ["AWS", "Async", "BaseEncoding", "CArchive", "CZ", "Digests", "FileTrees", "HTTP", "Linux", "Net"]),
  module(
    "Node/Images",
    ["Artifact", "Async", "BaseEncoding", "CArchive", "Codec", "Digests", "FileTrees", "HTTP", "Linux", "Net"]),
  module(
    "Node/Drivers",
    [
      "Async", "BaseEncoding", "Codec", "Devices", "DriverValues", "FileTrees", "Images", "Isolation", "Linux", "Model",
      "Net",
      "Supervisor",
    ]),
  module("Node/Devices", ["Async", "Codec", "Linux", "Model"]),
  module("Node/Proxy", ["Async", "CGnuTLS", "CNet", "CNghttp2", "Codec", "Linux", "Log", "Net", "ProxyConfig"]),
  module(
    "Node/Plugins", ["Async", "Codec", "Devices", "Drivers", "GRPC", "HCL", "Isolation", "Linux", "Log", "Model"]),
  module("Node/NVIDIA", ["CNVML", "Codec", "Devices", "Linux", "Model", "YAML"]),
  module("Node/DriverValues", ["Codec"]),
  module("Node/Lifecycle", ["Codec", "DriverValues", "Model"]),
  module(
    "Node/Workload",
    [
      "Async", "CLoop", "Codec", "Cron", "Drivers", "FileTrees", "Isolation", "Lifecycle", "Linux", "Model",
      "Supervisor",
    ]),
  module(
    "Node/ClientConfig",
    [
      "Artifact", "Async", "CNI", "CNIPlugins", "Codec", "ConsulAPI", "HTTP", "Images", "Isolation", "Linux",
      "LogForwarding", "Model", "Net", "Supervisor", "VaultAPI",
    ]),
  module(
    "Node/TaskAccess",
    ["Async", "Codec", "Drivers", "HTTP", "Linux", "Model", "RegularExpression", "Supervisor", "Workload"]),
  module("Node/Hooks", ["Async", "Codec", "Drivers", "Lifecycle", "Log", "Model", "Net", "TaskAccess", "Workload"]),
  module(
    "Node/ServerConnection",
    ["Async", "ClientConfig", "Codec", "Linux", "Log", "Model", "Storage", "Transport", "Workload"]),
  module(
    "Node/Fingerprint",
    ["Async", "ClientConfig", "Cloud", "Codec", "Isolation", "Lifecycle", "Linux", "Log", "Model", "Net", "Workload"]),
  module("Node/Sockaddr", ["Codec", "Fingerprint", "Net", "RegularExpression", "TemplateEngine"]),
  module(
    "Node/Templates",
    [
      "Async", "ClientConfig", "Codec", "ConsulAPI", "Drivers", "Hooks", "Lifecycle", "Linux", "Log", "Model",
      "ServerConnection", "Sockaddr", "TaskAccess", "TemplateEngine", "Workload",
    ]),
  module(
    "Node/Secrets",
    [
      "Async", "ClientConfig", "Codec", "Drivers", "HTTP", "Hooks", "Lifecycle", "Linux", "Log", "Model",
      "ServerConnection", "TemplateEngine", "Templates", "Transport", "VaultAPI", "Workload",
    ]),
  module(
    "Node/Services",
    [
      "Async", "ClientConfig", "Codec", "ConsulAPI", "DNS", "Drivers", "GRPC", "HTTP", "Hooks", "Isolation",
      "Lifecycle", "Linux",
      "Log", "Model", "Net", "Netlink", "Secrets", "ServerConnection", "Sockaddr", "Storage", "TaskAccess", "Templates",
      "Transport", "Workload",
    ]),
  module(
    "Node/Mesh",
    [
      "Async", "Codec", "ConsulAPI", "Drivers", "HTTP", "Hooks", "Lifecycle", "Linux", "Log", "Model", "Net",
      "ProxyConfig", "Secrets", "ServerConnection", "Services", "TLS", "Telemetry", "Transport", "Workload",
    ]),
  module(
    "Node/Networking",
    [
      "Async", "CNI", "CNIPlugins", "ClientConfig", "Codec", "Drivers", "Hooks", "Lifecycle", "Linux", "Log", "Model",
      "Net", "Netlink", "ServerConnection", "Services", "Workload",
    ]),
  module(
    "Node/Transfer",
    [
      "Artifact", "Async", "CGnuTLS", "CLoop", "CTransfer", "Codec", "Drivers", "FileTrees", "Images", "Isolation",
      "Linux", "Model", "Supervisor", "Transport", "Workload",
    ]),
  module(
    "Node/Volumes",
    [
      "Async", "CSI", "ClientConfig", "Codec", "Drivers", "Hooks", "Isolation", "Lifecycle", "Linux", "Log", "Model",
      "ServerConnection", "Storage", "Supervisor", "Transfer", "Transport", "Workload",
    ]),
  module(
    "Node/DriverManagement",
    [
      "Async", "CNI", "CNIPlugins", "ClientConfig", "Codec", "Devices", "Drivers", "Fingerprint", "Images", "Isolation",
      "Lifecycle", "Linux", "Log", "Model", "Net", "Plugins", "ProxyConfig", "Supervisor", "Workload",
    ]),
  module(
    "Node/Runner",
    [
      "Async", "ClientConfig", "Codec", "Cron", "Devices", "DriverManagement", "Drivers", "Hooks", "Isolation",
      "Lifecycle", "Linux", "Log", "LogForwarding", "Model", "ServerConnection", "Storage", "Supervisor", "TaskAccess",
      "Telemetry",
      "Transfer", "Transport", "Workload",
    ]),
  module(
    "Node/Features",
    [
      "Artifact", "Async", "ClientConfig", "Codec", "Devices", "DriverManagement", "Drivers", "Hooks", "Isolation",
      "Lifecycle", "Linux", "Log", "LogForwarding", "Mesh", "Model", "Net", "Networking", "Secrets", "ServerConnection",
      "Services", "Storage", "TaskAccess", "Telemetry", "Templates", "VaultAPI", "Volumes", "Workload",
    ]),
  module(
    "Node/Client",
    [
      "Async", "ClientConfig", "Codec", "Devices", "DriverManagement", "Features", "Fingerprint", "Images", "Lifecycle",
      "Linux", "Log", "Model", "Runner", "ServerConnection", "Storage", "Supervisor", "TaskAccess", "Telemetry",
      "Transport", "Volumes", "Workload",
    ]),
  module(
    "Node/Doctor",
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
  module("Integrations/CSI", ["GRPC", "Model"]),

  module("Interface/WebUI", ["CWebUI", "Codec", "HTTP", "Linux"], exclude: ["app"]),
  module(
    "Interface/API",
    [
      "ACL", "Async", "Client", "Codec", "ConsulAPI", "Digests", "Explain", "FilterExpression", "Gossip", "HCL", "HTTP",
      "Images", "Jobspec", "Lifecycle", "Linux", "Log", "Login", "Membership", "Model", "Net", "Scheduler", "Server",
      "Services", "State", "TLS", "TaskAccess", "Telemetry", "Transfer", "Transport", "Volumes", "Workload",
    ]),
  module(
    "Interface/Agent",
    [
      "API", "Artifact", "Async", "Autoscaling", "BaseEncoding", "CCommit", "CNet", "Client", "ClientConfig", "Cloud",
      "Codec", "ConsulAPI", "Digests", "Doctor", "Drivers", "Fingerprint", "HCL", "HCLSchema", "HTTP", "Images", "JWT",
      "Linux", "Log", "LogForwarding", "Membership", "Model", "Net", "Notifications", "Replica", "Server", "Services",
      "Sockaddr",
      "State", "Storage", "TLS", "Telemetry", "Transport", "VaultAPI", "WebUI",
    ]),
  module(
    "Interface/CommandLine",
    [
      "ACL", "Artifact", "Async", "CCommit", "Codec", "ConsulAPI", "Drivers", "Explain", "FilterExpression", "HCL",
      "HCLSchema",
      "HTTP", "Images", "Jobspec", "Linux", "Log", "Model", "Net", "Server", "TLS", "TemplateEngine",
      "VaultAPI",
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
  program("serai", ["Agent", "CommandLine", "CJemalloc"], linker: orderedByUse),
  program("serai-device-nvidia", ["NVIDIA"]),
  program("serai-proxy", ["Proxy"]),
  program("serai-supervisor", ["Supervisor"], linker: staticInRelease),
  program("serai-cni", ["CNIPlugins"], path: "cni-plugins/serai-cni", linker: staticInRelease),
]

/// Programs and parts that tests and benchmarks drive; nothing of them is installed.
let testPrograms: [Target] = [
  .target(
    name: "Simulation",
    dependencies: [
      "Autoscaler", "Codec", "Drivers", "Explain", "Gossip", "HCL", "Jobspec", "Lifecycle", "Linux", "Model",
      "Promises", "Raft",
      "Replica", "Scheduler", "SeededRandom", "State", "Workload",
    ],
    path: "Tests/Simulation/Simulator", swiftSettings: strict),
  .target(
    name: "Promises", dependencies: ["Codec", "SeededRandom"], path: "Tests/Simulation/Promises", swiftSettings: strict),
  .target(name: "SeededRandom", path: "Tests/Support/SeededRandom", swiftSettings: strict),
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
    name: "HCLOracleProtocol", dependencies: ["HCL", "SeededRandom"], path: "Tests/Conformance/HCLOracleProtocol",
    swiftSettings: strict
  ),
  .executableTarget(
    name: "serai-hcl", dependencies: ["HCLOracleProtocol"], path: "Tests/Conformance/serai-hcl", swiftSettings: strict),
  .executableTarget(
    name: "codec-bench", dependencies: ["Codec", "Model"], path: "Tests/Benchmarks/codec", swiftSettings: strict),
  .executableTarget(
    name: "serai-bench",
    dependencies: [
      "Async", "Codec", "Drivers", "HTTP", "Isolation", "Linux", "Log", "Model", "Scheduler", "ServerConnection",
      "State", "Supervisor", "TLS", "Templates", "Transport",
    ],
    path: "Tests/Benchmarks/serai-bench", swiftSettings: strict),
  .executableTarget(
    name: "net-bench", dependencies: ["HTTP", "Transport"], path: "Tests/Benchmarks/net-bench", swiftSettings: strict),
  .executableTarget(
    name: "cni-bench", dependencies: ["CNI", "CNIPlugins", "Linux", "Net", "Netlink"],
    path: "Tests/Benchmarks/cni-bench",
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
    name: "TemplateOracleProtocol", dependencies: ["SeededRandom", "TemplateEngine", "TestOracles"],
    path: "Tests/Conformance/TemplateOracleProtocol",
    swiftSettings: strict),
  .executableTarget(
    name: "serai-template", dependencies: ["TemplateEngine", "TemplateOracleProtocol"],
    path: "Tests/Conformance/serai-template",
    swiftSettings: strict),
  .executableTarget(
    name: "serai-scheduler-bench",
    dependencies: ["PlanValidation", "Replica", "Raft", "Scheduler", "State", "Storage", "Model", "Codec"],
    path: "Tests/Benchmarks/serai-scheduler-bench", swiftSettings: strict),
]

let testTargets: [Target] = [
  // A test target, because it imports Testing, which static builds do not have.
  tests("TestKit", ["Async", "Linux", "SeededRandom"], path: "Tests/Support/TestKit"),

  tests("Base/AsyncTests", ["Async", "Linux"]),
  tests("Base/NetTests", ["Linux", "Net"]),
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
  tests("Protocols/HTTPTests", ["CNet", "CZ", "HTTP", "Linux", "Net", "TLS", "TestKit"]),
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

  tests("Core/RaftTests", ["Linux", "Promises", "Raft", "Simulation", "TestKit"]),
  tests(
    "Core/ReplicaTests",
    ["Codec", "Explain", "Model", "PlanValidation", "Raft", "Replica", "Scheduler", "State", "TestJobfiles", "TestKit"]),
  tests("Core/NotifierTests", ["Codec", "Notifier", "TestKit"]),
  tests("Core/GossipTests", ["Gossip", "TestKit"]),
  tests("Core/ACLTests", ["ACL", "Model"]),
  tests("Core/AutoscalerTests", ["Autoscaler", "Codec", "Model", "Scheduler", "Simulation", "State", "TestJobfiles"]),
  tests("Core/StateTests", ["Codec", "Model", "State", "TestKit"]),
  tests("Core/ModelTests", ["Codec", "Model", "TestKit"]),
  tests(
    "Core/SchedulerTests",
    ["Codec", "Explain", "Model", "PlanValidation", "Scheduler", "State", "TestJobfiles", "TestKit", "TestOracles"]),

  tests("Server/MembershipTests", ["Codec", "Gossip", "Linux", "Log", "Membership", "Model", "TestKit", "Transport"]),
  tests(
    "Server/ServerTests",
    [
      "ACL", "Async", "Codec", "HCL", "JWT", "Jobspec", "Linux", "Log", "Model", "Raft", "Replica", "Scheduler",
      "Server", "ServerConnection", "State", "Storage", "TLS", "TestJobfiles", "TestKit", "Transport",
    ]),

  tests("Node/ProxyTests", ["CNet", "Codec", "Linux", "Net", "Proxy", "ProxyConfig", "TestKit", "serai-proxy"]),
  tests("Node/IsolationTests", ["Isolation", "Linux", "TestKit"]),
  tests("Node/CNITests", ["CNI", "CNIPlugins", "Codec", "Linux", "Net", "Netlink", "TestKit", "serai-cni"]),
  tests("Node/FileTreesTests", ["FileTrees", "Linux", "TestKit"]),
  tests(
    "Node/ArtifactTests",
    ["Artifact", "BaseEncoding", "CArchive", "CJemalloc", "Digests", "HTTP", "Linux", "TLS", "TestKit"]),
  tests("Node/ImagesTests", ["Codec", "HTTP", "Images", "Linux", "TestKit"]),
  tests(
    "Node/DriversTests",
    ["Codec", "Devices", "Drivers", "Images", "Isolation", "Linux", "Model", "Supervisor", "TestKit"]),
  tests(
    "Node/ClientTests",
    [
      "Artifact", "Client", "ClientConfig", "Codec", "Features", "Hooks", "Isolation", "Lifecycle", "Linux", "Log",
      "Model", "Runner", "ServerConnection", "Storage", "Supervisor", "TaskAccess", "TestJobfiles", "TestKit",
      "Transport", "Workload", "serai-supervisor",
    ]),
  tests("Node/DriverManagementTests", ["Codec", "Devices", "DriverManagement", "Linux", "Model", "TestKit"]),
  tests("Node/WorkloadTests", ["Drivers", "Linux", "Model", "Supervisor", "TestKit", "Workload"]),
  tests(
    "Node/TaskAccessTests", ["Codec", "Drivers", "Isolation", "Linux", "Model", "Supervisor", "TaskAccess", "Workload"]),
  tests("Node/LifecycleTests", ["Codec", "Drivers", "Lifecycle", "Model", "TestJobfiles"]),
  tests(
    "Node/NetworkingTests",
    [
      "CNI", "CNIPlugins", "ClientConfig", "Codec", "Drivers", "Model", "Net", "Netlink", "Networking", "Services",
      "TestJobfiles", "Workload",
    ]),
  tests(
    "Node/ServicesTests",
    [
      "Codec", "ConsulAPI", "DNS", "Lifecycle", "Linux", "Log", "Model", "Net", "Netlink", "ServerConnection",
      "Services", "TemplateEngine", "Templates", "TestJobfiles", "TestKit", "Workload",
    ]),
  tests("Node/ClientConfigTests", ["Async", "ClientConfig", "Codec", "Isolation", "Linux", "Model", "Supervisor"]),
  tests(
    "Node/TransferTests", ["Async", "Codec", "FileTrees", "Linux", "Model", "TestKit", "Transfer", "Workload"],
    exclude: ["generated_tree.py"]),
  tests("Node/RunnerTests", ["Codec", "Linux", "Model", "Runner", "Storage", "TestKit", "Workload"]),
  tests("Node/TemplatesTests", ["Codec", "Linux", "Model", "TemplateEngine", "Templates", "TestKit", "Workload"]),
  tests("Node/FingerprintTests", ["ClientConfig", "Codec", "Fingerprint", "Linux", "Model", "TestKit", "Workload"]),
  tests("Node/MeshTests", ["Codec", "ConsulAPI", "Mesh", "Model", "ProxyConfig", "Workload"]),
  tests("Node/ServerConnectionTests", ["Async", "Codec", "Model", "ServerConnection"]),
  tests("Node/SockaddrTests", ["Net", "Sockaddr"]),
  tests("Node/VolumesTests", ["Codec", "Drivers", "Linux", "Model", "TestKit", "Volumes", "Workload"]),
  tests(
    "Node/SecretsTests",
    ["Async", "Codec", "Lifecycle", "Log", "Model", "Secrets", "TemplateEngine", "Templates", "VaultAPI", "Workload"]),
  tests("Node/DoctorTests", ["ClientConfig", "Doctor", "Linux", "TestKit"]),
  tests("Node/DevicesTests", ["Codec", "Devices", "Linux", "Model", "TestKit", "serai-device-test"]),
  tests("Node/PluginsTests", ["Codec", "GRPC", "HCL", "Isolation", "Plugins", "TestKit"]),
  tests("Node/NVIDIATests", ["Codec", "Devices", "Linux", "Model", "NVIDIA", "TestKit"]),

  tests("Integrations/LoginTests", ["BaseEncoding", "Codec", "Digests", "HTTP", "JWT", "Login", "Model", "TestKit"]),
  tests("Integrations/LogForwardingTests", ["Codec", "HTTP", "Linux", "Log", "LogForwarding", "TestKit"]),
  tests(
    "Integrations/CloudTests", ["AWS", "BaseEncoding", "Cloud", "Codec", "Digests", "HTTP", "JWT", "Linux", "TestKit"]),

  tests("Interface/CommandLineTests", ["Codec", "CommandLine", "HTTP", "Linux", "Model", "TLS", "TestKit"]),
  tests("Interface/WebUITests", ["Codec", "HTTP", "WebUI"]),
  tests(
    "Interface/APITests",
    ["API", "Codec", "Explain", "HTTP", "JWT", "Linux", "Log", "Model", "Server", "State", "TestKit", "Transport"]),
  tests(
    "Interface/AgentTests",
    [
      "Agent", "ClientConfig", "Codec", "ConsulAPI", "HCL", "Linux", "Log", "Model", "Server", "TLS", "Telemetry",
      "TestKit",
      "VaultAPI",
    ]),

  tests("Project/LayoutTests", ["Linux", "TestKit"]),
  tests(
    "Project/DocumentationTests",
    [
      "API", "Agent", "Codec", "CommandLine", "Drivers", "HCL", "HCLSchema", "HTTP", "Jobspec", "Linux", "Model",
      "TestKit", "VaultAPI",
    ],
    exclude: ["Data"]),

  tests(
    "IntegrationTests",
    [
      "Async", "BaseEncoding", "CTunnel", "Codec", "HTTP", "Images", "Isolation", "IsolationAttempts", "Linux", "Model",
      "Simulation", "TestKit", "Transport", "serai", "serai-cni", "serai-device-nvidia", "serai-device-test",
      "serai-proxy", "serai-sim", "serai-supervisor",
    ], path: "Tests/Integration"),
  tests(
    "SupervisorTests",
    ["Async", "Isolation", "IsolationAttempts", "Linux", "Supervisor", "TestKit", "serai-supervisor"],
    path: "Tests/Isolation/SupervisorTests"),
  tests(
    "OracleTests",
    [
      "Codec", "Cron", "FilterExpression", "FilterExpressionTests", "HCL", "HCLOracleProtocol", "Jobspec", "Model",
      "Scheduler", "TemplateEngine", "TemplateOracleProtocol", "TestKit", "TestOracles", "serai-hcldec",
    ], path: "Tests/Conformance/OracleTests"),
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

import Codec
import Isolation
import Linux
import Model
import Supervisor
import TestKit
import Testing

@testable import Drivers

@Suite struct JavaTests {
  /// What Debian's OpenJDK 17 and an OpenJDK 8 print for `java -version`.
  static let debian = """
    openjdk version "17.0.21" 2026-10-20
    OpenJDK Runtime Environment (build 17.0.21+9-1-deb12u1-Debian)
    OpenJDK 64-Bit Server VM (build 17.0.21+9-1-deb12u1-Debian, mixed mode, sharing)

    """
  static let old = """
    Picked up JAVA_TOOL_OPTIONS: -Xmx1g
    java version "1.8.0_392"
    Java(TM) SE Runtime Environment (build 1.8.0_392-b08)
    Java HotSpot(TM) 64-Bit Server VM (build 25.392-b08, mixed mode)

    """

  private let link = SupervisorLink(launcher: SupervisorLauncher(executable: "/nowhere", runtimeDirectory: "/nowhere"))

  private func runtimes() throws -> [JavaRuntime] {
    [
      try #require(JavaRuntime(home: "/usr/lib/jvm/java-17", versionText: Self.debian)),
      try #require(JavaRuntime(home: "/opt/jdk8", versionText: Self.old)),
    ]
  }

  private func sandbox(
    _ config: JSONObject, memory: Int = 256 << 20, environment: [String] = []
  ) throws -> Sandbox {
    try JavaDriver(link: link).sandbox(
      for: TaskStart(
        allocationID: Identifier(high: 1, low: 2), taskName: "app", attempt: 1, config: config,
        environment: environment, user: "", resources: TaskLimits(cpuMHz: 100, memoryBytes: memory),
        directories: TaskDirectories(allocation: "/data/alloc/x", task: "app"),
        logs: LogRotation(directory: "/data/alloc/x/alloc/logs", maxFiles: 10, maxFileBytes: 10 << 20)),
      among: try runtimes())
  }

  @Test func versionsAreRead() throws {
    let (new, old) = (try runtimes()[0], try runtimes()[1])
    #expect(new.version == "17.0.21" && new.runtime.hasPrefix("OpenJDK Runtime") && new.vm.contains("64-Bit Server VM"))
    #expect(old.version == "1.8.0_392")
    #expect(JavaRuntime(home: "/x", versionText: "sh: 1: not found") == nil)
  }

  @Test(arguments: [
    ("17.0.21", ["17", "17.0", "17.0.21"]), ("1.8.0_392", ["8", "1.8", "1.8.0_392"]), ("26-ea", ["26"]),
  ])
  func aVersionMatchesByWholeNumbers(_ version: String, _ expected: [String]) {
    let asked: [String] = ["2", "7", "8", "1.8", "1.8.0_392", "17", "17.0", "17.0.2", "17.0.21", "26"]
    #expect(asked.filter { JavaVersion($0)?.matches(version) == true } == expected)
  }

  @Test func theRuntimesToolsComeBeforeTheHostsAndAfterTheJobs() throws {
    let task = try sandbox(["class": "x", "java_version": 8], environment: ["PATH=/local/bin:/usr/bin"])
    #expect(task.command.environment == ["PATH=/local/bin:/opt/jdk8/bin:/usr/bin", "JAVA_HOME=/opt/jdk8"])

    let old: [String] = JavaEnvironment.adding(home: "/jdk/jre", to: ["JAVA_HOME=/own", "PATH=/bin"])
    #expect(old == ["JAVA_HOME=/own", "PATH=/jdk/jre/bin:/jdk/bin:/bin"])
  }

  @Test func theAgentsPathFollowsJavaHomesAndWrappersAreSkipped() throws {
    let folder = try TemporaryFolder()
    for name in ["named", "path", "home", "wrapper"] {
      try Files.makeDirectories(folder.file("\(name)/bin"))
      _ = try folder.write("\(name)/bin/java", name == "wrapper" ? "#!/bin/sh\n" : "\u{7f}ELF")
    }
    let variables: [String: String] = [
      "PATH": ":bin:\(folder.path)/wrapper/bin:\(folder.path)/path/bin", "JAVA_HOME": folder.file("home"),
    ]

    let found: [String] = JavaRuntimes.candidates(homes: [folder.file("named")]) { variables[$0] }
    #expect(found.starts(with: ["named", "path", "home"].map { folder.file("\($0)/bin/java") }), "\(found)")
  }

  private static let attach: String = "-XX:+StartAttachListener"

  @Test func theCommandLineIsTheJobs() throws {
    let jar = try sandbox([
      "jar_path": "local/app.jar", "jvm_options": ["-Xss512k"], "args": ["one", "two words"],
    ])
    #expect(jar.command.name == "/usr/lib/jvm/java-17/bin/java")
    #expect(
      jar.command.arguments == ["-Xmx192m", Self.attach, "-Xss512k", "-jar", "local/app.jar", "one", "two words"])
    #expect(jar.command.environment == ["JAVA_HOME=/usr/lib/jvm/java-17"] && jar.root?.entries == ChrootEntry.defaults)
    let old = try sandbox(["class": "org.Main", "class_path": "local/a:local/b", "java_version": "8"])
    #expect(old.command.arguments == ["-Xmx192m", Self.attach, "-cp", "local/a:local/b", "org.Main"])
    // What is not below the usual directories is laid in.
    #expect(old.root?.entries.last == ChrootEntry("/opt/jdk8"))
    #expect(throws: DriverError.self) { try sandbox(["class": "x", "java_version": "21"]) }
    #expect(throws: DriverError.self) { try sandbox(["args": ["x"]]) }
  }

  @Test(arguments: [(64, 32), (128, 64), (256, 192), (4096, 3072)])
  func theHeapIsAPartOfTheMemory(_ memory: Int, _ heap: Int) throws {
    #expect(try sandbox(["class": "x"], memory: memory << 20).command.arguments.first == "-Xmx\(heap)m")
  }

  @Test(arguments: [
    ("-Xms64m", "-Xmx192m"), ("-Xms240m", "-Xmx240m"), ("-Xms1G", "-Xmx1024m"), ("-XX:MinHeapSize=204801k", "-Xmx201m"),
    ("-XX:InitialHeapSize=209715200", "-Xmx200m"), ("-XX:InitialRAMPercentage=87.5", "-Xmx224m"),
    ("-Xmn200m", "-Xmx226m"), ("-Xms9223372036854775807t", "x"), ("@local/options", "x"), ("-mx1g", "x"),
  ])
  func theHeapNeverContradictsTheJobsOptions(_ option: String, _ first: String) throws {
    let given = try sandbox(["class": "x", "jvm_options": [.string(option)]]).command.arguments
    #expect(given.first { $0 != option && $0 != Self.attach } == first)
    let inherited = try sandbox(["class": "x"], environment: ["_JAVA_OPTIONS=-Da=b\t\"\(option)\""])
    #expect(inherited.command.arguments.first { $0 != Self.attach } == first)
  }

  @Test func aHeapThatTheJobChoosesStays() throws {
    for option in ["-Xmx10m", "-XX:MaxRAMPercentage=50", "-XX:MaxHeapSize=1g"] {
      #expect(
        try sandbox(["class": "x", "jvm_options": [.string(option)]]).command.arguments == [Self.attach, option, "x"])
      let told = try sandbox(["class": "x"], environment: ["JAVA_TOOL_OPTIONS=-Da=b \(option)"])
      #expect(told.command.arguments == [Self.attach, "x"])
    }
  }
}

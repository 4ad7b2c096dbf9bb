import Isolation
import Linux
import Testing

@testable import Drivers

/// Why a command cannot be executed.
@Suite struct ProgramFaultTests {
  private static let amd64: UInt16 = 62
  private static let arm64: UInt16 = 183

  /// A 64-bit header with one program header, which names the loader.
  private static func elf(_ machine: UInt16, loader: String) -> [UInt8] {
    var bytes = Array("\u{7f}ELF".utf8) + [2, 1] + [UInt8](repeating: 0, count: 114)
    for (offset, value) in [18: UInt8(machine), 32: 64, 54: 56, 56: 1, 64: 3, 72: 120] { bytes[offset] = value }
    return bytes + loader.utf8 + [0]
  }

  private static func program(_ text: String) -> TaskFile { .regular(permissions: 0o755, head: Array(text.utf8)) }
  private static func program(_ bytes: [UInt8]) -> TaskFile { .regular(permissions: 0o755, head: bytes) }
  private static let good = program(elf(amd64, loader: "/lib/ld.so"))

  private func fault(
    _ command: String, _ files: [String: TaskFile], isImage: Bool = true, hidden: [String: TaskFile] = [:]
  ) -> ProgramFault? {
    var sandbox = Sandbox(command: Command(command, environment: ["PATH=/usr/bin:/bin"], workingDirectory: "/srv"))
    sandbox.root = Root(taskDirectory: "/task", layersDirectory: "/layers")
    if isImage { sandbox.root?.image = ImageRoot(layers: ["/layer"]) }
    sandbox.mounts = [.bind("/volume", at: "/data"), .temporary(at: "/secrets", sizeBytes: 1)]
    let all = files.merging(["/lib/ld.so": Self.good, "/bin": .directory]) { own, _ in own }
    return ProgramInspection(
      sandbox: sandbox, file: { all[$0] ?? .missing }, fileBelowMounts: { hidden[$0] ?? .missing },
      machines: [Self.amd64]
    ).fault
  }

  @Test func aProgramThatCanRunHasNoFault() {
    #expect(fault("/app", ["/app": Self.good]) == nil)
    #expect(fault("./run", ["/srv/run": Self.program("#! /bin/sh -e\n"), "/bin/sh": Self.good]) == nil)
    #expect(fault("app", ["/usr/bin/app": .directory, "/bin/app": Self.good]) == nil, "the search goes on")
    #expect(fault("/app", ["/app": .unknown]) == nil)
    #expect(fault("/app", ["/app": Self.program("#!/app\n")]) == nil, "a loop of interpreters ends")
  }

  @Test func contentsAreToldApart() {
    let cases: [(TaskFile, ProgramFault)] = [
      (Self.program("#!/bin/sh\r\n"), .crlf("/app")),
      (Self.program("#!/usr/bin/python2 -u\n"), .missingInterpreter("/app", interpreter: "/usr/bin/python2")),
      (Self.program(Self.elf(Self.arm64, loader: "")), .otherProcessor("/app", machine: Self.arm64, host: Self.amd64)),
      (Self.program(Self.elf(Self.amd64, loader: "/lib/musl")), .missingLoader("/app", loader: "/lib/musl")),
      (Self.program(""), .notAProgram("/app", .empty)),
      (Self.program("echo hello\n"), .notAProgram("/app", .text)),
      (Self.program("\u{feff}#!/bin/sh\n"), .notAProgram("/app", .scriptAfterByteOrderMark)),
      (Self.program("\n<!DOCTYPE html>"), .notAProgram("/app", .webPage)),
      (Self.program("version https://git-lfs.example/spec"), .notAProgram("/app", .gitLFSPointer)),
      (Self.program("MZ"), .notAProgram("/app", .windowsProgram)),
      (Self.program([0xcf, 0xfa, 0xed, 0xfe]), .notAProgram("/app", .macOSProgram)),
      (Self.program([0x1f, 0x8b, 8]), .notAProgram("/app", .archive)),
      (.regular(permissions: 0o644, head: []), .noExecutePermission("/app", permissions: 0o644)),
      (.brokenLink, .brokenLink("/app")),
    ]
    for (file, expected) in cases { #expect(fault("/app", ["/app": file]) == expected) }
  }

  @Test func reasonsForAnAbsenceAreToldApart() {
    #expect(fault("npm start", [:]) == .argumentsInCommand("npm start"))
    #expect(fault("$HOME/app", [:]) == .shellSyntax("$HOME/app"))
    #expect(fault("/bin/bash", [:]) == .noShell("/bin/bash"))
    #expect(fault("run", ["/srv/run": Self.good]) == .notInPath("run", path: "/srv/run"))
    #expect(fault("/data/app", [:], hidden: ["/data/app": Self.good]) == .hiddenByMount("/data/app", mount: "/data"))
    #expect(fault("/secrets/app", ["/secrets/app": Self.good]) == .noExecuteMount("/secrets/app", mount: "/secrets"))
    #expect(fault("/app", ["/app": .directory, "/app/app": Self.good]) == .directory("/app", inner: "/app/app"))
    #expect(fault("/home/me/app", [:], isImage: false) == .outsideRoot(directory: "/home"))
    #expect(fault("/bin/app", [:], isImage: false) == .missing("/bin/app"))
  }

  @Test func aCommandInTheSecretsIsBlamedOnlyAfterItHasFailed() {
    func inspect(_ command: String) -> ProgramInspection {
      var sandbox: Sandbox = .init(command: Command(command, environment: [], workingDirectory: "/"))
      sandbox.root = Root(taskDirectory: "/task", layersDirectory: "/layers")
      sandbox.mounts = [
        Mount(source: .handedOver, target: "/secrets", attributes: [.noExecute]),
        Mount(source: .handedOver, target: "/other", attributes: []),
      ]
      let files: SandboxFiles = .init(of: sandbox)
      return ProgramInspection(sandbox: sandbox, file: files.file(at:), fileBelowMounts: files.fileBelowMounts(at:))
    }

    #expect(inspect("secrets/app").faultOfFailedStart == .noExecuteMount("/secrets/app", mount: "/secrets"))
    #expect(inspect("secrets/app").fault == nil)
    #expect(inspect("/other/app").faultOfFailedStart == nil)
  }

  @Test func namesFromFilesAreEscaped() {
    #expect(!"\(ProgramFault.missingInterpreter("/a", interpreter: "\u{1b}[2J\n"))".contains { $0 < " " })
  }

  @Test func everyChangedOrCutHeaderIsRead() {
    let whole = Self.elf(Self.amd64, loader: "/lib/ld.so")
    for index in 20..<whole.count {
      var changed = whole
      changed[index] = 0xff
      for bytes in [changed, Array(whole.prefix(index))] {
        guard case .elf(Self.amd64, _) = ProgramFormat(head: bytes) else {
          Issue.record("at byte \(index)")
          continue
        }
      }
    }
  }

  @Test func linksAndPipesOfATaskLeadNowhere() throws {
    let base = "/var/tmp/serai-faults-" + (try Randomness.bytes(6).map { String($0, radix: 16) }.joined())
    defer { try? Files.removeTree(base) }
    for name in ["root", "volume"] {
      try Files.makeDirectories("\(base)/\(name)")
      let folder = try FileDescriptor.open("\(base)/\(name)", [.readOnly, .directory])
      try folder.makeSymbolicLink("out", to: "/bin/sh")
      try folder.makeFIFO("pipe", permissions: 0o755)
      let script = try folder.open(beneath: "script", [.writeOnly, .create], permissions: 0o700)
      try script.writeAll(Array("#!".utf8))
    }
    var sandbox = Sandbox(command: Command("/x"))
    sandbox.root = Root(taskDirectory: base + "/root", layersDirectory: "/nowhere", entries: [])
    sandbox.mounts = [.bind(base + "/volume", at: "/data")]

    let files = SandboxFiles(of: sandbox)
    let script = TaskFile.regular(permissions: 0o700, head: Array("#!".utf8))
    #expect(["/script", "/out", "/pipe", "/none"].map(files.file) == [script, .brokenLink, .unknown, .missing])
    #expect(
      ["/data/script", "/data/out", "/data/pipe", "/data/none", "/data/../../root/script"].map(files.file)
        == [script, .unknown, .unknown, .missing, .unknown])
  }
}

/// Why a task's command cannot be executed. Paths are those that the task sees.
enum ProgramFault: Equatable, CustomStringConvertible {
  /// Nothing is there, and nothing suggests why.
  case missing(String)
  case argumentsInCommand(String)
  /// The command has `$NAME` or `~`, which only a shell expands.
  case shellSyntax(String)
  case hiddenByMount(String, mount: String)
  /// An `exec` task's root lacks this directory of the host.
  case outsideRoot(directory: String)
  /// A bare name that is not in the image's PATH, but at `path`.
  case notInPath(String, path: String)
  case noShell(String)
  case brokenLink(String)
  /// `inner` is a file of the same name in it.
  case directory(String, inner: String?)
  case noExecutePermission(String, permissions: UInt32)
  case noExecuteMount(String, mount: String)
  case crlf(String)
  case missingInterpreter(String, interpreter: String)
  case missingLoader(String, loader: String)
  /// The numbers are `e_machine` of ELF headers.
  case otherProcessor(String, machine: UInt16, host: UInt16)
  case notAProgram(String, ProgramFormat.Content)

  /// The cause and its remedy.
  var description: String {
    switch self {
    case .missing(let name): "the task has no program \(Self.quoted(name))"
    case .argumentsInCommand(let name):
      "the command \(Self.quoted(name)) is taken as one file name: give only the program, and put the rest into args"
    case .shellSyntax(let name):
      "no shell expands the command \(Self.quoted(name)): write the path out, or use ${NAME} for a variable of the task"
    case .hiddenByMount(let path, let mount):
      "the mount at \(Self.quoted(mount)) hides \(Self.quoted(path)): mount it elsewhere"
    case .outsideRoot(let directory):
      "the task does not see the host's \(Self.quoted(directory)): "
        + "bring the program with an artifact or a volume, or add its directory to the client's chroot_env"
    case .notInPath(let name, let path):
      "\(Self.quoted(name)) is not in the image's PATH: write \(Self.quoted(path))"
    case .noShell(let name):
      "the image has no shell \(Self.quoted(name)): run the program directly, or use a shell that the image has"
    case .brokenLink(let path): "\(Self.quoted(path)) is a link to a file that the task does not have"
    case .directory(let path, let inner?):
      "\(Self.quoted(path)) is a directory, as an artifact's destination is without mode = \"file\": "
        + "the program is \(Self.quoted(inner))"
    case .directory(let path, nil): "\(Self.quoted(path)) is a directory: name the program in it"
    case .noExecutePermission(let path, let permissions):
      "\(Self.quoted(path)) has mode \(String(permissions, radix: 8)), without execute permission: "
        + "use chmod +x, or perms = \"755\" in a template"
    case .noExecuteMount(let path, let mount):
      "\(Self.quoted(path)) is in \(Self.quoted(mount)), where nothing can be executed: put it into local/"
    case .crlf(let path): "the script \(Self.quoted(path)) has Windows line ends (CRLF): convert them to LF"
    case .missingInterpreter(let path, let interpreter):
      "the script \(Self.quoted(path)) needs the interpreter \(Self.quoted(interpreter)), which the task does not have"
    case .missingLoader(let path, let loader):
      "\(Self.quoted(path)) is linked against \(loader.contains("musl") ? "musl" : "glibc"), and the task lacks its "
        + "loader \(Self.quoted(loader)): link it statically, or run it where that C library is"
    case .otherProcessor(let path, let machine, let host):
      "\(Self.quoted(path)) is built for \(Self.architecture(machine)), but this node is \(Self.architecture(host)): "
        + "build it for this architecture, or add a constraint on ${attr.cpu.arch}"
    case .notAProgram(let path, let content): "\(Self.quoted(path)) \(Self.predicate(content))"
    }
  }

  private static func predicate(_ content: ProgramFormat.Content) -> String {
    switch content {
    case .empty: "is empty: check the template or download that makes it"
    case .scriptAfterByteOrderMark: "has a byte order mark (BOM) before its #! line: save it without one"
    case .macOSProgram: "is built for macOS: build it for Linux"
    case .windowsProgram: "is built for Windows: build it for Linux"
    case .archive: "is an archive: unpack it, or run a JAR with the java driver"
    case .webPage: "is an HTML or XML page: the download probably got a login or error page"
    case .gitLFSPointer: "is a Git LFS pointer: fetch the file that it stands for"
    case .text: "is text without a #! line: begin it with one, such as #!/bin/sh"
    case .unknown: "is neither a Linux program nor a script"
    }
  }

  private static func architecture(_ machine: UInt16) -> String {
    let names: [UInt16: String] = [
      3: "386", 8: "mips", 20: "ppc", 21: "ppc64", 22: "s390x", 40: "arm", 62: "amd64", 183: "arm64", 243: "riscv",
      258: "loong64",
    ]
    return names[machine] ?? "ELF machine \(machine)"
  }

  /// Names come from the task's files, so control characters are escaped.
  private static func quoted(_ text: String) -> String { String(text.unicodeScalars.prefix(256)).debugDescription }
}

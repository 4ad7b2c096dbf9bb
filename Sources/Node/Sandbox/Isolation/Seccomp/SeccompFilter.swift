internal import Linux

/// Compiled system call filters (seccomp(2)). They are compiled by libseccomp once, in the supervisor, before the first
/// task: the child only installs bytes.
public struct SeccompFilter: Sendable {
  /// BPF programs, 8 bytes an instruction; all are installed, and the strictest answer counts.
  public let programs: [[UInt8]]

  /// The third argument of the setns(2) calls that the standard filter lets pass, into a user or network namespace: a child
  /// installs the filter before it enters its own (see `Plan`). Nobody else knows the number: it is this supervisor's, and gone from a
  /// child's memory with execve(2).
  static let entryKey = UInt64.random(in: 1...UInt64.max)

  /// The standard filter. What is on no list (unknown here, or newer than the lists) is ENOSYS, so that programs fall
  /// back; what is known and refused is EPERM; calls of a foreign ABI (ia32, x32, 32-bit Arm) kill the process.
  ///
  /// - Throws: SandboxError when libseccomp refuses a rule.
  /// - Parameter allowsForeignABI: whether programs of the processor's other ABIs are filtered alike instead.
  public static func standard(allowsForeignABI: Bool = false) throws(SandboxError) -> SeccompFilter {
    try filter(allowsForeignABI: allowsForeignABI, ContainerCalls.none)
  }

  /// The standard filter with what container images expect besides, see `ContainerCalls`.
  ///
  /// - Parameter capabilities: the task's bounding set.
  public static func container(allowsForeignABI: Bool, capabilities: UInt64) throws(SandboxError) -> SeccompFilter {
    try filter(allowsForeignABI: allowsForeignABI, ContainerCalls(capabilities: capabilities))
  }

  private static func filter(allowsForeignABI: Bool, _ more: ContainerCalls) throws(SandboxError) -> SeccompFilter {
    SeccompFilter(programs: allowsForeignABI ? try mixedPrograms(more) : try ownPrograms(more))
  }

  /// Programs that judge one ABI each and let the other pass, and one that kills for every ABI that none of them judges.
  static func mixedPrograms(_ more: ContainerCalls = .none) throws(SandboxError) -> [[UInt8]] {
    try foreignPrograms(of: .host) + [try refusals(.ownBesideForeign, more), try allowList(.ownBesideForeign, more)]
  }

  /// Those of them that judge 32-bit programs.
  static func foreignPrograms(of processor: Processor) throws(SandboxError) -> [[UInt8]] {
    [
      ForeignCalls.guardProgram(of: processor), try refusals(.foreign, .none, of: processor),
      try allowList(.foreign, .none, of: processor),
    ]
  }

  /// Two programs: a rule without conditions would swallow the conditional ones of the same call.
  static func ownPrograms(_ more: ContainerCalls = .none) throws(SandboxError) -> [[UInt8]] {
    [try refusals(.own, more), try allowList(.own, more)]
  }

  /// The filter of a policy; nil for none.
  ///
  /// - Parameters:
  ///   - capabilities: the task's, as a mask; some rules of some profiles depend on them.
  ///   - guardsProcesses: see `Sandbox.isAmongHostProcesses`.
  public static func compile(
    _ policy: SeccompPolicy, allowsForeignABI: Bool, capabilities: UInt64, guardsProcesses: Bool = false
  ) throws(SandboxError) -> SeccompFilter? {
    let filter: SeccompFilter
    switch policy {
    case .unconfined: return nil
    case .standard: filter = try standard(allowsForeignABI: allowsForeignABI)
    case .container: filter = try container(allowsForeignABI: allowsForeignABI, capabilities: capabilities)
    case .strictContainer: filter = try Self.filter(allowsForeignABI: allowsForeignABI, .strict)
    case .profile(let text):
      filter = try SeccompProfile(json: text).compiled(allowsForeignABI: allowsForeignABI, capabilities: capabilities)
    }
    guard guardsProcesses else { return filter }
    var programs: [[UInt8]] = filter.programs + [try changesOfOthers(.ownBesideForeign)]
    if allowsForeignABI { programs.append(try changesOfOthers(.foreign)) }
    return SeccompFilter(programs: programs)
  }

  /// Refuses to change the limits and the scheduling of any process that is named by its number: the kernel asks only
  /// whether it has the same user.
  private static func changesOfOthers(_ abi: RuleSet.ABI) throws(SandboxError) -> [UInt8] {
    let rules = try RuleSet(otherwise: .allow, abi: abi)
    for name in [
      "prlimit64", "sched_setaffinity", "sched_setattr", "sched_setparam", "sched_setscheduler",
    ] {
      try rules.add(.error(1), name, [.notEqual(0, 0)])
    }
    // By the user, too: PRIO_USER, IOPRIO_WHO_USER.
    for (name, user) in [("setpriority", 2), ("ioprio_set", 3)] as [(String, UInt64)] {
      try rules.add(.error(1), name, [.notEqual(1, 0)])
      try rules.add(.error(1), name, [.equal(0, user)])
    }
    return try rules.compiled()
  }

  private static func allowList(_ abi: RuleSet.ABI, _ more: ContainerCalls, of processor: Processor = .host)
    throws(SandboxError) -> [UInt8]
  {
    let rules = try RuleSet(otherwise: .error(38), abi: abi, of: processor)  // ENOSYS
    for name in SystemCalls.allowed { try rules.add(.allow, name) }
    for name in SystemCalls.refused { try rules.add(more.names.contains(name) ? .allow : .error(1), name) }  // EPERM
    // Of this processor's own ABI `refusals` lets one pass.
    try rules.add(abi == .foreign ? .error(1) : .allow, "setns")
    // clone without namespaces; clone3 passes its flags in memory, which a filter cannot read: ENOSYS, and the C
    // library uses clone instead.
    try rules.add(
      .allow, "clone", more.allowsNamespaces ? [] : [.masked(0, mask: SystemCalls.namespaceFlags, equals: 0)])
    for persona in [0, 0x0008, 0x20000, 0x20008, 0xffff_ffff] as [UInt64] {
      try rules.add(.allow, "personality", [.equal(0, persona)])
    }
    if abi == .foreign {
      for name in SystemCalls.allowedIn32Bit { try rules.add(.allow, name) }
      // libseccomp cannot tell domains apart where sockets come out of socketcall(2): the guard program does.
      try rules.add(.allow, "socket")
      return try rules.compiled()
    }
    for call in SystemCalls.newerAllowed { try rules.add(.allow, number: call.number) }
    // The domains a program can expect; netlink only for routes and addresses.
    for domain in more.domains { try rules.add(.allow, "socket", [.equal(0, domain)]) }
    if !more.domains.contains(16) {
      try rules.add(.allow, "socket", [.equal(0, 16), .equal(2, 0)])
      try rules.add(.error(more.netlinkErrno), "socket", [.equal(0, 16), .above(2, 0)])
    }
    let last: UInt64 = max(16, more.domains.max() ?? 0)
    for domain in 0...last where domain != 16 && !more.domains.contains(domain) {
      try rules.add(.error(97), "socket", [.equal(0, domain)])  // EAFNOSUPPORT
    }
    try rules.add(.error(97), "socket", [.above(0, last)])
    return try rules.compiled()
  }

  private static func refusals(_ abi: RuleSet.ABI, _ more: ContainerCalls, of processor: Processor = .host)
    throws(SandboxError) -> [UInt8]
  {
    let rules = try RuleSet(otherwise: .allow, abi: abi, of: processor)
    // TIOCSTI types into somebody's terminal, TIOCLINUX pastes, TIOCSETD has the kernel load a line discipline, of which
    // few were written with strangers in mind; the kernel looks at the low 32 bits only.
    for request in [0x5412, 0x541c] + (more.allowsLineDisciplines ? [] : [0x5423]) as [UInt64] {
      try rules.add(.error(1), "ioctl", [.masked(1, mask: 0xffff_ffff, equals: request)])
    }
    if abi != .foreign && !more.allowsNamespaces {
      // Only into a user or a network namespace, and only with the key.
      try rules.add(.error(1), "setns", [.masked(1, mask: Namespaces.user.union(.network).rawValue, equals: 0)])
      for kind: Namespaces in [.mount, .pid, .ipc, .uts, .cgroup] {
        try rules.add(.error(1), "setns", [.masked(1, mask: kind.rawValue, equals: kind.rawValue)])
      }
      try rules.add(.error(1), "setns", [.notEqual(2, entryKey)])
    }
    return try rules.compiled()
  }
}

/// What 32-bit programs may do that libseccomp's rules cannot say, as instructions of the kernel's classic BPF.
enum ForeignCalls {
  private typealias Instruction = FilterInstruction

  private static let allow: UInt32 = 0x7fff_0000
  private static let kill: UInt32 = 0x8000_0000
  private static let noFamily: UInt32 = 0x0005_0000 | 97  // EAFNOSUPPORT
  private static let refuse: UInt32 = 0x0005_0000 | 1  // EPERM

  /// Kills for x32 and for every ABI but the processor's two; gives the sockets of 32-bit programs the domains that all tasks
  /// have. What socketcall(2) is to make cannot be seen, because it lies in memory: no socket comes out of it.
  static func guardProgram(of processor: Processor) -> [UInt8] {
    // struct seccomp_data: number, architecture, instruction pointer, six arguments.
    let number: UInt32 = 0
    let architecture: UInt32 = 4
    func argument(_ index: UInt32) -> UInt32 { 16 + 8 * index }
    var program: [Instruction] = []
    if processor.x32 != nil {
      program += [
        .load(architecture), .skip(4, ifNotEqual: processor.own),
        // A tracer skips a call by giving it the number -1.
        .load(number), .skip(2, ifEqual: .max), .next(ifAtLeast: 0x4000_0000), .answer(kill),
      ]
    }
    program += [
      .load(architecture), .next(ifEqual: processor.own), .answer(allow),
      .skip(1, ifEqual: processor.foreign), .answer(kill),
    ]
    if let socketCall = processor.foreignSocketCall {
      program += [
        .load(number), .skip(3, ifNotEqual: socketCall),
        .load(argument(0)), .next(ifEqual: 1), .answer(noFamily),  // SYS_SOCKET
      ]
    }
    program += [
      .load(number), .skip(1, ifEqual: processor.foreignSocket), .answer(allow),
      .load(argument(0)), .next(ifEqual: 1), .answer(allow), .next(ifEqual: 2), .answer(allow), .next(ifEqual: 10),
      .answer(allow), .skip(1, ifEqual: 16), .answer(noFamily),
      .load(argument(2)), .next(ifEqual: 0), .answer(allow), .answer(refuse),
    ]
    return program.flatMap(\.bytes)
  }
}

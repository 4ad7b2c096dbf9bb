internal import Isolation
internal import Supervisor

extension SupervisedTasks {
  /// The error of a failed start, after the cause that the task's files show.
  static func diagnosed(_ failure: SupervisorError, of sandbox: Sandbox) async -> DriverError {
    var error: DriverError = startError(failure)
    // Under gVisor the search has root's rights, and runsc tells whether the task's user may run what was found.
    let isLoadedByGVisor: Bool = failure.step == "\(StepName.runsc)" && !error.message.contains("permission denied")
    let wasFound: Bool = failure.step == "\(StepName.execute)" || isLoadedByGVisor
    guard wasFound || failure.step == "\(StepName.command)", let fault = await sandbox.programFault() else {
      return error
    }

    // A fault of another step is not what has stopped this start. Nor may the contents of a file be told that the task's
    // user is not allowed to run.
    guard fault.isInContents == wasFound, fault != .missing(sandbox.command.name) else { return error }
    error.message = "\(fault) (\(error.message))"
    return error
  }
}

extension ProgramFault {
  /// Whether it shows only when the kernel reads the program, and not in the search for it.
  fileprivate var isInContents: Bool {
    switch self {
    case .crlf, .missingInterpreter, .missingLoader, .otherProcessor, .notAProgram: true
    case .missing, .argumentsInCommand, .shellSyntax, .hiddenByMount, .outsideRoot, .notInPath, .noShell, .brokenLink,
      .directory, .noExecutePermission, .noExecuteMount:
      false
    }
  }
}

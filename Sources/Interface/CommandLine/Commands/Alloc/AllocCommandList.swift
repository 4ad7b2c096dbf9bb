/// The commands of `serai alloc`.
let allocCommands: [Command] = [
  allocStatus, allocLogs, allocFS, allocStop, allocRestart, allocSignal, allocPause, allocExec, allocPortForward,
  allocChecks,
]

/// The commands of `serai var`.
let variableCommands: [Command] = [
  variableList, variableGet, variableInit, variablePut, variablePurge, variableLock,
]

/// Every command of this module. Each folder under Commands lists its own.
enum CommandRegistry {
  static let commands: [Command] = Array(
    [
      aclCommands,
      jobCommands, scalingCommands, allocCommands, serviceCommands, volumeCommands, nodeCommands, evalCommands,
      consulCommands, vaultCommands, intentionCommands,
      variableCommands, operatorCommands, deploymentCommands, namespaceCommands, serverCommands, tlsCommands,
      loginCommands, [migrate],
      imageCommands, setupCommands, generalCommands,
    ].joined())
}

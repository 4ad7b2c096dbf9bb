/// The commands of `serai setup`.
let setupCommands: [Command] = [
  setupCluster
]

/// The commands of `serai server`.
let serverCommands: [Command] = [
  serverMembers, serverJoin, serverForceLeave,
]

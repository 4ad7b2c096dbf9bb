/// The commands of `serai eval`.
let evalCommands: [Command] = [
  evalStatus, evalList, evalDelete,
]

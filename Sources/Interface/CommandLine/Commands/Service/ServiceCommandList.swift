/// The commands of `serai service`.
let serviceCommands: [Command] = [
  serviceList, serviceInfo, serviceDelete,
]

/// The commands that belong to no noun.
let generalCommands: [Command] = [
  monitor, format, status, openUI, version, completion,
]

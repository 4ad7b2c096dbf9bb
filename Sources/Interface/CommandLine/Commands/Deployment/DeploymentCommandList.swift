/// The commands of `serai deployment`.
let deploymentCommands: [Command] = [
  deploymentList, deploymentStatus, deploymentFail, deploymentPause, deploymentResume, deploymentPromote,
  deploymentUnblock,
]

/// The commands of `serai node`.
let nodeCommands: [Command] = [
  nodeStatus, nodeEligibility, nodeDrain, nodeConfig, nodeIntroCreate, nodeMetaRead, nodeMetaApply, nodePoolList,
  nodePoolInfo,
  nodePoolNodes, nodePoolJobs, nodePoolInit, nodePoolApply, nodePoolDelete,
]

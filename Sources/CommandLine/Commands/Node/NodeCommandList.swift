/// The commands of `serai node`.
let nodeCommands: [Command] = [
  nodeStatus, nodeEligibility, nodeDrain, nodeConfig, nodeMetaRead, nodeMetaApply, nodePoolList, nodePoolInfo,
  nodePoolNodes, nodePoolJobs, nodePoolInit, nodePoolApply, nodePoolDelete,
]

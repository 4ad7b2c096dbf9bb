/// The commands of `serai scaling`.
let scalingCommands: [Command] = [
  scalingPolicyList, scalingPolicyInfo, scalingStatus,
]

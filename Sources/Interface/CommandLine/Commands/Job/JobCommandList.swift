/// The commands of `serai job`.
let jobCommands: [Command] = [
  jobRun, jobPlan, jobValidate, jobInspect, jobStart, jobStop, jobInit, jobEval, jobStatus, jobWhy, jobAllocs, jobLogs,
  jobDeployments, jobHistory, jobRevert, jobPromote, jobDispatch, jobPeriodicForce, jobScale, jobScalingEvents,
  jobTagApply, jobTagUnset, jobRestart, jobAction,
]

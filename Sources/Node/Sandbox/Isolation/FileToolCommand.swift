extension Command {
  /// The name of a command in a running task that is not looked for in the task: the supervisor's own program runs under it.
  public static let fileToolName: String = "serai:files"
}

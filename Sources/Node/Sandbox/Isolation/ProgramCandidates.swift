extension Sandbox {
  /// The paths in the task at which its command is looked for, in order. A relative one starts at the working directory.
  public var programCandidates: [String] {
    if root?.image != nil { return command.candidatesInImage }
    return Child.candidates(for: command, root: root == nil ? command.taskDirectory ?? "/" : "/")
  }
}

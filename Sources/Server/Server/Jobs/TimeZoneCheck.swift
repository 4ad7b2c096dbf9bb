internal import Model

extension Job {
  /// One error for each `periodic` or `schedule` block that names a time zone which this server does not know.
  func unknownTimeZones(isKnown: (String) -> Bool) -> [String] {
    var named: [(block: String, zone: String)] = [("job > periodic", periodic?.timeZone ?? "")]
    for group in taskGroups {
      for task in group.tasks {
        guard let cron = task.schedule?.cron, cron.timezone != "Local" else { continue }
        named.append(("group \"\(group.name)\" > task \"\(task.name)\" > schedule > cron", cron.timezone))
      }
    }
    return named.filter { !$0.zone.isEmpty && !isKnown($0.zone) }.map {
      "\($0.block): there is no time zone \"\($0.zone)\" on this server: give a name such as Europe/Berlin"
    }
  }
}

internal import Drivers
internal import Isolation
internal import Model

extension TaskPreparation {
  /// The account that the job's own /etc/passwd gives a user, where an inline template spells it out. An isolated task's
  /// user is looked up in that file, which is rendered only after the task's directories have been given their owner.
  func accountInTemplates(_ user: String) -> Account? {
    guard driver.capabilities.isolation != .none else { return nil }
    let directories = directory.task(task.name)
    let passwd = TaskPath("etc/passwd", directories)
    let template = task.templates.last { TaskPath(environment.interpolation($0.destPath ?? ""), directories) == passwd }
    return template?.embeddedTmpl.flatMap { Accounts(passwd: $0, group: "").account(user) }
  }
}

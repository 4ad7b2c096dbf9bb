internal import Cron

extension JobValidator {
  mutating func validateSchedule(_ schedule: TaskSchedule) {
    guard let cron = schedule.cron else { return fail("there is no cron block; add one with start and end") }
    do throws(CronError) { _ = try CronWindow(start: cron.start, end: cron.end) } catch {
      within("cron") { $0.fail("\(error)") }
    }
  }
}

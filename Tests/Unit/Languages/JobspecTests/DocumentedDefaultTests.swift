import Codec
import Model
import TestJobfiles
import Testing

/// What the pages of the job specification say holds where a job says nothing, and how blocks on two levels are merged.
@Suite struct DocumentedDefaultTests {
  struct Row: Behaviour {
    let sentence: String
    let file: Jobfile
    /// Where to look: the names of members and the numbers of elements, separated by dots, in the job as JSON.
    let values: [String: JSONValue]
    init(_ sentence: String, _ file: Jobfile, _ values: [String: JSONValue]) {
      (self.sentence, self.file, self.values) = (sentence, file, values)
    }
  }

  private static let group = "TaskGroups.0"
  private static let task = "TaskGroups.0.Tasks.0"
  private static func seconds(_ count: Int64) -> JSONValue { JSONValue(integerLiteral: count * 1_000_000_000) }

  static let rows = [
    Row(
      "a job", Jobfile(),
      [
        "Priority": 50, "Region": "global", "Namespace": "default", "AllAtOnce": false, "NodePool": "default",
        "Datacenters": ["*"],
      ]),
    Row(
      "update", Jobfile(),
      [
        "\(group).Update.MaxParallel": 1, "\(group).Update.HealthCheck": "checks",
        "\(group).Update.MinHealthyTime": seconds(10), "\(group).Update.HealthyDeadline": seconds(300),
        "\(group).Update.ProgressDeadline": seconds(600), "\(group).Update.AutoRevert": false,
        "\(group).Update.AutoPromote": false, "\(group).Update.Canary": 0, "\(group).Update.Stagger": seconds(30),
      ]),
    Row(
      "update of a group is laid over that of its job",
      Jobfile(
        job: "update {\nmax_parallel = 2\nhealth_check = \"task_states\"\nhealthy_deadline = \"10m\"\n}",
        group: "update {\nmin_healthy_time = \"3m\"\n}"),
      [
        "\(group).Update.MaxParallel": 2, "\(group).Update.HealthCheck": "task_states",
        "\(group).Update.HealthyDeadline": seconds(600), "\(group).Update.MinHealthyTime": seconds(180),
      ]),
    Row(
      "migrate", Jobfile(),
      [
        "\(group).Migrate.MaxParallel": 1, "\(group).Migrate.HealthCheck": "checks",
        "\(group).Migrate.MinHealthyTime": seconds(10), "\(group).Migrate.HealthyDeadline": seconds(300),
      ]),
    Row(
      "migrate of a job holds for its groups", Jobfile(job: "migrate {\nmax_parallel = 3\n}"),
      ["\(group).Migrate.MaxParallel": 3]),
    Row(
      "reschedule of a service", Jobfile(),
      [
        "\(group).ReschedulePolicy.Delay": seconds(30), "\(group).ReschedulePolicy.DelayFunction": "exponential",
        "\(group).ReschedulePolicy.MaxDelay": seconds(3_600), "\(group).ReschedulePolicy.Unlimited": true,
      ]),
    Row(
      "reschedule of a batch job", Jobfile(type: "batch"),
      [
        "\(group).ReschedulePolicy.Attempts": 1, "\(group).ReschedulePolicy.Interval": seconds(86_400),
        "\(group).ReschedulePolicy.Delay": seconds(5), "\(group).ReschedulePolicy.DelayFunction": "constant",
        "\(group).ReschedulePolicy.Unlimited": false,
      ]),
    Row("reschedule of a system job: there is none", Jobfile(type: "system"), ["\(group).ReschedulePolicy": .null]),
    Row(
      "restart of a service", Jobfile(),
      [
        "\(task).RestartPolicy.Attempts": 2, "\(task).RestartPolicy.Interval": seconds(1_800),
        "\(task).RestartPolicy.Delay": seconds(15), "\(task).RestartPolicy.Mode": "fail",
        "\(task).RestartPolicy.RenderTemplates": false,
      ]),
    Row(
      "restart of a system job", Jobfile(type: "system"),
      ["\(task).RestartPolicy.Attempts": 2, "\(task).RestartPolicy.Interval": seconds(1_800)]),
    Row(
      "restart of a batch job", Jobfile(type: "batch"),
      ["\(task).RestartPolicy.Attempts": 3, "\(task).RestartPolicy.Interval": seconds(86_400)]),
    Row(
      "restart of a task is laid over that of its group",
      Jobfile(
        group: "restart {\ninterval = \"30m\"\nattempts = 2\ndelay = \"15s\"\nmode = \"delay\"\n}",
        task: "restart {\nattempts = 5\n}"),
      [
        "\(task).RestartPolicy.Attempts": 5, "\(task).RestartPolicy.Interval": seconds(1_800),
        "\(task).RestartPolicy.Mode": "delay", "\(group).RestartPolicy.Attempts": 2,
      ]),
    Row(
      "disconnect", Jobfile(group: "disconnect {\nlost_after = \"6h\"\n}"),
      [
        "\(group).Disconnect.LostAfter": seconds(21_600), "\(group).Disconnect.Replace": true,
        "\(group).Disconnect.Reconcile": "best_score",
      ]),
    Row(
      "resources", Jobfile(resources: ""),
      ["\(task).Resources.CPU": 100, "\(task).Resources.MemoryMB": 300, "\(task).Resources.Cores": 0]),
    Row("resources with cores have no cpu", Jobfile(resources: "cores = 2"), ["\(task).Resources.CPU": 0]),
    Row(
      "numa", Jobfile(resources: "cores = 2\nnuma {\n}"), ["\(task).Resources.NUMA.Affinity": "none"]),
    Row(
      "ephemeral_disk", Jobfile(),
      [
        "\(group).EphemeralDisk.SizeMB": 300, "\(group).EphemeralDisk.Sticky": false,
        "\(group).EphemeralDisk.Migrate": false,
      ]),
    Row(
      "affinity", Jobfile(group: "affinity {\nattribute = \"${meta.a}\"\nvalue = \"b\"\n}"),
      ["\(group).Affinities.0.Weight": 50, "\(group).Affinities.0.Operand": "="]),
    Row(
      "constraint", Jobfile(group: "constraint {\nattribute = \"${meta.a}\"\nvalue = \"b\"\n}"),
      ["\(group).Constraints.0.Operand": "="]),
    Row(
      "periodic", Jobfile(type: "batch", job: "periodic {\ncrons = [\"@daily\"]\n}"),
      ["Periodic.Enabled": true, "Periodic.ProhibitOverlap": false, "Periodic.TimeZone": "UTC"]),
    Row(
      "parameterized", Jobfile(type: "batch", job: "parameterized {}"), ["ParameterizedJob.Payload": "optional"]),
    Row(
      "scaling begins at the count", Jobfile(count: 3, group: "scaling {\nmax = 9\n}"),
      ["\(group).Scaling.Min": 3, "\(group).Scaling.Max": 9]),
    Row(
      "volume", Jobfile(group: "volume \"d\" {\ntype = \"host\"\nsource = \"d\"\n}"),
      ["\(group).Volumes.d.ReadOnly": false, "\(group).Volumes.d.PerAlloc": false]),
    Row("stopping takes five seconds at most", Jobfile(), ["\(task).KillTimeout": seconds(5)]),
    Row("logs", Jobfile(), ["\(task).LogConfig.MaxFiles": 10, "\(task).LogConfig.MaxFileSizeMB": 10]),
  ]

  @Test(arguments: rows) func whatIsLeftOutIs(_ row: Row) throws {
    let job = try JSON.decode(JSONValue.self, from: JSON.encode(row.file.parsed()))
    for (path, expected) in row.values.sorted(by: { $0.key < $1.key }) {
      var found: JSONValue = job
      for name in path.split(separator: ".") {
        if let elements = found.arrayValue, let index = Int(name), elements.indices.contains(index) {
          found = elements[index]
        } else {
          found = found[String(name)] ?? .null
        }
      }
      #expect(found == expected, "\(path)")
    }
  }
}

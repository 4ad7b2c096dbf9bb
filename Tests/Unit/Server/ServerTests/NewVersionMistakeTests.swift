import Codec
import Model
import TestJobfiles
import Testing

@testable import Server

@Suite struct NewVersionMistakeTests {
  private func problems(of job: Job) -> [String] { StandaloneChecks.validate(job) { _ in ([], []) }.problems }

  /// `#` in the group's or the task's lines stands for the wrong value, and then for the right one.
  @Test(arguments: [
    ("", "kill_timeout = #", "30", "\"30s\"", "kill_timeout is 30 nanoseconds"),
    ("shutdown_delay = #", "", "30", "0", "shutdown_delay is 30 nanoseconds"),
    ("restart { delay = # }", "", "30", "30000000000", "restart.delay is 30 nanoseconds"),
    ("update { min_healthy_time = # }", "", "30", "\"1ms\"", "min_healthy_time is 30 nanoseconds"),
    ("", "logs { # }", "enabled = false", "disabled = true", "would still be stored"),
    ("prevent_reschedule_on_lost = true\ndisconnect {#}", "", "", " replace = false ", "a second instance"),
    ("restart {\nattempts = -1\nmode = \"#\"\n}", "", "fail", "delay", "restart.attempts is -1"),
    ("reschedule {\nattempts = #\nunlimited = false\n}", "", "-1", "0", "reschedule.attempts is -1"),
    ("network {}\nnetwork { mode = \"#\" }", "", "bridge", "host", "a later one \"bridge\""),
    ("spread { attribute = \"${node.#}\" }", "", "dc", "datacenter", "nothing called ${node.dc}"),
    ("service { tags = [\"${NOMAD_#}\"] }", "", "JOB", "JOB_ID", "a service uses ${NOMAD_JOB},"),
    ("", "meta { a = \"${NOMAD_#}\" }", "JOB", "JOB_ID", "the task uses ${NOMAD_JOB},"),
    ("", "env { NOMAD_TOKEN = \"${NOMAD_TOKEN}\" }\nidentity { env = # }", "false", "true", "uses ${NOMAD_TOKEN},"),
  ])
  func aMisleadingSettingIsRefused(group: String, task: String, wrong: String, right: String, says: String) throws {
    func found(_ value: String) throws -> [String] {
      problems(
        of: try Jobfile(group: group.replacing("#", with: value), task: task.replacing("#", with: value)).parsed())
    }
    #expect(try found(wrong).joined().contains(says))
    #expect(try found(right) == [])
  }

  @Test func noTaskInheritsTheAgentsAddress() throws {
    var job: Job = try Jobfile(task: "env { API = \"${NOMAD_ADDR}\" }").parsed()
    job.taskGroups[0].tasks[0].driver = "raw_exec"
    #expect(problems(of: job).joined().contains("API uses ${NOMAD_ADDR},"))
  }

  @Test(arguments: [("${NOMAD_JOB_NAME}-db", true), ("shop-db", true), ("cache", false)])
  func anInterpolatedUpstreamMayHaveAnyName(destination: String, isAccepted: Bool) throws {
    let group = """
      network { mode = "bridge" }
      service {
        name = "web"
        port = "80"
        connect {
          sidecar_service {
            proxy {
              upstreams {
                destination_name = "\(destination)"
                local_bind_port  = 5432
              }
            }
          }
        }
      }
      """
    let job: Job = try Jobfile(group: group, task: "env { DB = \"${NOMAD_UPSTREAM_ADDR_shop_db}\" }").parsed()
    #expect(problems(of: job).joined().contains("never has a value") == !isAccepted)
  }

  @Test(arguments: ["", "error_on_missing_key = true", "error_on_missing_key = false"])
  func onlyAWrittenFalsePrintsMissingKeys(line: String) throws {
    let job: Job = try Jobfile(task: "template {\ndata = \"a\"\ndestination = \"local/a\"\n\(line)\n}").parsed()
    let template = try #require(job.taskGroups[0].tasks[0].templates.first)
    #expect(template.printsMissingKeys == line.hasSuffix("false"))
    #expect(template.errMissingKey == line.hasSuffix("true"))
  }

  @Test func aMisleadingContainerOptionIsRefused() throws {
    func found(_ option: String, _ value: String) throws -> [String] {
      var job: Job = try Jobfile().parsed()
      job.taskGroups[0].tasks[0].driver = "docker"
      job.taskGroups[0].tasks[0].config = ["image": "redis:7"]
      job.taskGroups[0].tasks[0].config[option] = .array([.string(value)])
      return problems(of: job)
    }
    #expect(try found("volumes", "local/a:/a:z:ro").joined().contains("third colon"))
    #expect(try found("volumes", "local/a:/a:z,ro") == [])
    #expect(try found("volumes", "local/a:/a:ro:z") == [], "nothing is lost")

    #expect(try found("args", "--data=${NOMAD_ALLOCDIR}").joined().contains("config uses ${NOMAD_ALLOCDIR}"))
    #expect(try found("args", "--data=${NOMAD_ALLOC_DIR}") == [])
    #expect(try found("args", ". /settings; echo ${NOMAD_OWN}") == [], "a script may define it")
  }
}

import HCL
import Jobspec
public import Model

/// The blocks of a behaviour as a user writes them, each in its place, and what every job needs around them.
public struct Jobfile: Sendable {
  /// The job's name.
  public var id: String
  /// `service`, `batch`, `system` or `sysbatch`.
  public var type: String
  /// How many instances the first group, `web`, has.
  public var count: Int
  /// Blocks in the job.
  public var job: String
  /// Blocks in the first group.
  public var group: String
  /// Blocks in its task, `main`.
  public var task: String
  /// What stands in the task's `resources`.
  public var resources: String
  /// More groups, whole: `Jobfile.group`.
  public var more: String

  /// A job of one group with one small task, and the blocks in their places.
  public init(
    id: String = "a", type: String = "service", count: Int = 1, job: String = "", group: String = "", task: String = "",
    resources: String = "cpu = 500\nmemory = 256", more: String = ""
  ) {
    (self.id, self.type, self.count) = (id, type, count)
    (self.job, self.group, self.task, self.resources, self.more) = (job, group, task, resources, more)
  }

  /// The whole file.
  public var text: String {
    """
    job "\(id)" {
      type = "\(type)"
      \(job)
      group "web" {
        count = \(count)
        \(group)
        task "main" {
          driver = "exec"
          config { command = "/bin/true" }
          \(task)
          resources {
            \(resources)
          }
        }
      }
      \(more)
    }
    """
  }

  /// The job with its defaults, as a server takes it up; what is wrong with it beyond its syntax is not looked at.
  public func parsed() throws -> Job {
    var job = try JobspecParser(host: FunctionHost()).parse(SourceFile(name: "\(id).hcl", bytes: Array(text.utf8)))
    job.canonicalize()
    job.fillRegistrationDefaults()
    return job
  }

  /// A group of one small task with these blocks in it.
  public static func group(_ name: String, count: Int = 1, _ blocks: String = "") -> String {
    """
    group "\(name)" {
      count = \(count)
      \(blocks)
      task "main" {
        driver = "exec"
        config { command = "/bin/true" }
        resources {
          cpu    = 500
          memory = 256
        }
      }
    }
    """
  }
}

/// What the documentation says, in our words: the name of a case of a table.
public protocol Behaviour: Sendable, CustomStringConvertible {
  /// One sentence.
  var sentence: String { get }
}

extension Behaviour {
  /// The sentence, which names the case in the output of a test run.
  public var description: String { sentence }
}

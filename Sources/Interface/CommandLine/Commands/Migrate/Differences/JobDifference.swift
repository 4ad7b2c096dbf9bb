internal import Codec
internal import Model

/// A difference from Nomad that can be seen in a job.
struct JobDifference: Sendable {
  static let page: String = "docs/reference/differences.md"
  static let all: [JobDifference] = ofTasks + ofContainers + ofGroups + ofTemplates + ofArtifacts + ofIdentities

  /// A difference and where it touches one job.
  struct Finding: Record {
    var text: String = ""
    /// `group` or `group.task`.
    var places: [String] = []
    /// The heading on the page.
    var section: String = ""

    var line: String { "\(places.joined(separator: ", ")): \(text) (\(section))" }

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Text", &text)
      v.field(2, "Places", &places, .emptyCollection)
      v.field(3, "Section", &section)
    }
  }

  let section: String
  let text: String
  let places: @Sendable (Job) -> [String]

  static func findings(in job: Job) -> [Finding] {
    all.map { Finding(text: $0.text, places: $0.places(job), section: $0.section) }.filter { !$0.places.isEmpty }
  }

  /// Makes the differences of one section of the page.
  struct Section {
    let name: String

    init(_ name: String) { self.name = name }

    func group(say text: String, if touches: @escaping @Sendable (TaskGroup, Job) -> Bool)
      -> JobDifference
    {
      JobDifference(section: name, text: text) { job in
        job.taskGroups.filter { touches($0, job) }.map(\.name)
      }
    }

    func task(say text: String, if touches: @escaping @Sendable (JobTask) -> Bool) -> JobDifference {
      tasks(text) { task, _ in touches(task) }
    }

    /// For tasks of `docker` and `podman`.
    func container(
      say text: String, if touches: @escaping @Sendable (JobTask, TaskGroup) -> Bool
    ) -> JobDifference {
      tasks(text) { $0.isContainer && touches($0, $1) }
    }

    func service(say text: String, if touches: @escaping @Sendable (Service) -> Bool)
      -> JobDifference
    {
      JobDifference(section: name, text: text) { job in
        job.taskGroups.filter { $0.allServices.contains(where: touches) }.map(\.name)
      }
    }

    func volume(say text: String, if touches: @escaping @Sendable (VolumeRequest) -> Bool)
      -> JobDifference
    {
      JobDifference(section: name, text: text) { job in
        job.taskGroups.filter { $0.volumes.values.contains(where: touches) }.map(\.name)
      }
    }

    /// For tasks with a template that calls one of these functions.
    func template(say text: String, calling functions: String...) -> JobDifference {
      tasks(text) { task, _ in task.templatesCall(functions) }
    }

    /// - Parameter touches: gets the source in lower case, with the options as its query.
    func artifact(say text: String, if touches: @escaping @Sendable (String) -> Bool)
      -> JobDifference
    {
      tasks(text) { task, _ in
        task.artifacts.contains { artifact in
          touches(
            ((artifact.getterSource ?? "") + artifact.getterOptions.map { "&\($0.key)=\($0.value)" }.joined())
              .lowercased())
        }
      }
    }

    private func tasks(
      _ text: String, _ touches: @escaping @Sendable (JobTask, TaskGroup) -> Bool
    ) -> JobDifference {
      JobDifference(section: name, text: text) { job in
        job.taskGroups.flatMap { group in
          group.tasks.filter { !$0.isEnvoy && touches($0, group) }.map { "\(group.name).\($0.name)" }
        }
      }
    }
  }
}

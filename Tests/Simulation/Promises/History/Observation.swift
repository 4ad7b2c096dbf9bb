package import Codec

/// One line of a history's file. It has one of these fields, and the first line has `cluster`.
package struct Observation: Record {
  package var cluster: ClusterShape?
  /// A step that was played, or may have been.
  package var step: Step?
  package var task: TaskObservation?
  package var view: ClusterView?

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Cluster", &cluster)
    v.field(2, "Step", &step)
    v.field(3, "Task", &task)
    v.field(4, "View", &view)
  }

  var time: Milliseconds { step?.time ?? task?.time ?? view?.time ?? 0 }
}

/// What a main task really did, as seen from outside of the orchestrator.
package struct TaskObservation: Record {
  package enum Event: String, ClosedText {
    case started, beganServing, stoppedServing, wrote
    /// It got its kill signal, and with that stops serving and working.
    case signalled
    /// It did all its work, and exited with 0.
    case finished
    /// It exited with an error of its own.
    case crashed
    /// It exited after its signal, or was killed.
    case killed
  }

  package var time: Milliseconds = 0
  package var event: Event = .started
  package var allocation: String = ""
  /// With `started`: the token that it found on its disk, if any. With `wrote`: the unique one that it put there.
  package var token: String = ""

  // The rest comes with `started` alone.
  package var job: String = ""
  package var group: Int = 0
  package var index: Int = 0
  package var node: Int = 0
  package var release: Int = 0
  /// What its template has rendered.
  package var value: Int?
  /// The IDs of its GPUs.
  package var devices: [String] = []

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Time", &time)
    v.field(2, "Event", &event)
    v.field(3, "Allocation", &allocation)
    v.field(4, "Token", &token)
    v.field(5, "Job", &job)
    v.field(6, "Index", &index)
    v.field(7, "Node", &node)
    v.field(8, "Release", &release)
    v.field(9, "Value", &value)
    v.field(10, "Group", &group)
    v.field(11, "Devices", &devices)
  }
}

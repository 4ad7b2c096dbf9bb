public import Model
internal import RegularExpression

/// What is wrong with a job's constraints and affinities that shows without any node: a pattern or a list of versions that
/// can't be read, an attribute that no node has whatever it is.
public enum ConstraintCheck {
  /// What keeps the job from being registered: no node could ever meet it. One sentence each, with the block's path.
  public static func problems(of job: Job) -> [String] {
    var check = Check()
    check.walk(job)
    return check.problems.all
  }

  /// The names that no node has. A rule with one would select every node or none, so new versions are refused for them.
  public static func unknownNames(in job: Job) -> [String] {
    var check = Check()
    check.walk(job)
    return check.unknownNames.all
  }

  private struct Check {
    var problems = ProblemList()
    var unknownNames = ProblemList()

    mutating func walk(_ job: Job) {
      look(job.constraints, job.affinities, "")
      look(job.spreads, "")
      for group in job.taskGroups {
        let path = "group \"\(group.name)\" > "
        look(group.constraints, group.affinities, path)
        look(group.spreads, path)
        for task in group.tasks {
          let path = path + "task \"\(task.name)\" > "
          look(task.constraints, task.affinities, path)
          for device in task.resources?.devices ?? [] {
            let path = path + "resources > device \"\(device.name)\" > "
            look(device.constraints, device.affinities, path, ofDevice: true)
          }
        }
      }
    }

    private mutating func look(
      _ constraints: [Constraint], _ affinities: [Affinity], _ path: String, ofDevice: Bool = false
    ) {
      for item in constraints { look(item.operand, item.lTarget, item.rTarget, path + "constraint", ofDevice) }
      for item in affinities { look(item.operand, item.lTarget, item.rTarget, path + "affinity", ofDevice) }
    }

    private mutating func look(_ spreads: [Spread], _ path: String) {
      for spread in spreads { name(spread.attribute, path + "spread") }
    }

    private mutating func look(
      _ operand: String, _ left: String, _ right: String, _ path: String, _ ofDevice: Bool
    ) {
      if !ofDevice {
        name(left, path)
        name(right, path)
      }
      // The right side may be a node's attribute.
      guard case .literal = Operand(right) else { return }
      switch ConstraintOperator(operand) {
      case .regularExpression:
        do { _ = try Pattern(right) } catch { problems.append("\(path): value \"\(right)\" is no pattern: \(error)") }
      case .version where VersionConstraint(right, flavour: .version) == nil:
        problems.append("\(path): value \"\(right)\" is no list of versions such as \">= 1.2, < 2\"")
      case .semanticVersion where VersionConstraint(right, flavour: .semver) == nil:
        problems.append("\(path): value \"\(right)\" is no list of semantic versions such as \">= 1.2.0, < 2.0.0\"")
      default: break
      }
    }

    private mutating func name(_ text: String, _ path: String) {
      guard case .unknown = Operand(text) else { return }
      unknownNames.append(
        "\(path): nodes have nothing called \(text); there are ${attr.…}, ${meta.…}, ${node.unique.id}, "
          + "${node.unique.name}, ${node.region}, ${node.datacenter}, ${node.class} and ${node.pool}")
    }
  }
}

import Codec
public import Model

extension JobDiff {
  /// The diff that the API shows. It has Nomad's form, and is never empty for a change that makes a new version.
  ///
  /// `apply` relies on that: it registers a job only if the diff of its plan has a type.
  /// - Parameter old: nil for a job that is new.
  public static func betweenVersions(_ old: Job?, _ new: Job) -> JobDiff {
    var diff = JobDiff(from: old, to: new)
    guard diff.type == .none, let old else { return diff }

    // Callers show the digests with `addImage`.
    let before = State.withoutServersFields(old.withoutPinnedImages)
    let after = State.withoutServersFields(new.withoutPinnedImages)
    guard before != after else { return diff }

    // A job that is too large to be decoded again has changed all the same.
    let changes = try? FieldChange.exactChanges(from: before, to: after)
    diff.type = .edited
    diff.fields = (changes ?? []).map(FieldDiff.init)
    return diff
  }
}
